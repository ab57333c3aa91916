/**
 * CHAP secrets in xapi. xapi replaces a value whose key ends in `password` by a XenAPI secret, and the device-config has the uuid of that
 * secret under KEY_secret.
 *
 * After SR.create, xapi gives the same device-config to the PBDs of all hosts. When one of these PBDs is destroyed, xapi also destroys the
 * secrets under keys that end in `password_secret`. So SR.create answers the uuid under KEY_shared_secret, and xapi keeps the secret.
 */

import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';

type Configuration = Readonly<Record<string, string>>;

const secretKeys = ['chappassword', 'incoming_chappassword'];

/** The keys of a device-config that can have the uuid of a secret. */
export const secretReferences: readonly string[] = secretKeys.flatMap(referencesOf);

function referencesOf(key: string): readonly [own: string, shared: string] {
  return [`${key}_secret`, `${key}_shared_secret`];
}

/**
 * Adds the values of the secrets that a device-config names.
 *
 * @param options.isForBoot whether the same call is made at boot, without xapi.
 * @throws PluginError `SecretUnknown`.
 */
export async function revealSecrets(
  configuration: Configuration,
  { isForBoot = false } = {},
): Promise<Configuration> {
  const revealed: Record<string, string> = { ...configuration };
  for (const key of secretKeys) {
    const uuid = findReference(configuration, key);
    if (uuid !== undefined) revealed[key] = await readSecretOf(key, uuid, isForBoot);
  }
  return revealed;
}

/** A device-config for xapi's database, without values that it names as secrets. */
export function concealSecrets(configuration: Configuration): Configuration {
  return Object.fromEntries(
    Object.entries(configuration).filter(
      ([key]) => !(secretKeys.includes(key) && findReference(configuration, key) !== undefined),
    ),
  );
}

/** Renames the keys of secrets that xapi would destroy with the PBD of one host, so that all hosts can use these secrets. */
export function shareSecrets(configuration: Configuration): Configuration {
  const shared: Record<string, string> = { ...configuration };
  for (const key of secretKeys) {
    const [own, common] = referencesOf(key);
    const uuid = configuration[own];
    if (!uuid) continue;
    shared[common] = uuid;
    delete shared[own];
  }
  return shared;
}

/** Whether a device-config has CHAP secrets. */
export function hasSecrets(configuration: Configuration): boolean {
  return secretKeys.some((key) => Object.hasOwn(configuration, key));
}

/**
 * Destroys the secrets that the PBDs of an SR share, because xapi keeps them when it forgets the PBDs. A secret that another SR uses
 * stays. If xapi fails, the log says so.
 */
export async function destroySharedSecrets(srUuid: string): Promise<void> {
  const { destroySecret, withXenApi } = await import('../../src/xen-api.ts');
  try {
    await withXenApi(10_000, async (xapi) => {
      const sr = await xapi.call<string>('SR.get_by_uuid', srUuid);
      const pbds = Object.values(await xapi.call<Record<string, Pbd>>('PBD.get_all_records'));
      for (const uuid of findSecretsOfOnly(sr, pbds)) await destroySecret(xapi, uuid);
    });
  } catch (error) {
    const reason = messageOf(error);
    log('warning', `xapi keeps the CHAP secrets of the destroyed SR ${srUuid}: ${reason}`);
  }
}

/** A PBD as XenAPI answers it. */
interface Pbd {
  readonly SR: string;
  readonly device_config: Configuration;
}

function findSecretsOfOnly(sr: string, pbds: readonly Pbd[]): ReadonlySet<string> {
  const sharedBy = (some: readonly Pbd[]) =>
    new Set(
      some.flatMap(({ device_config: configuration }) =>
        secretKeys.flatMap((key) => configuration[referencesOf(key)[1]] || []),
      ),
    );
  const others = sharedBy(pbds.filter((pbd) => pbd.SR !== sr));
  return new Set([...sharedBy(pbds.filter((pbd) => pbd.SR === sr))].filter((uuid) => !others.has(uuid)));
}

function findReference(configuration: Configuration, key: string): string | undefined {
  return referencesOf(key)
    .filter((reference) => Object.hasOwn(configuration, reference))
    .map((reference) => configuration[reference])
    .find((uuid) => uuid !== '');
}

async function readSecretOf(key: string, uuid: string, isForBoot: boolean): Promise<string> {
  const { readSecret } = await import('../../src/xen-api.ts');
  try {
    if (!isForBoot) return await readSecret(uuid);
    const { readWithCopy } = await import('./boot-secrets.ts');
    return await readWithCopy(uuid, readSecret);
  } catch (error) {
    const reason = messageOf(error);
    throw new PluginError(
      'SecretUnknown',
      `xapi has not returned the ${key} of this device-config (${reason}). If the secret is lost, make this host's PBD again with ${key} (xe pbd-destroy, xe pbd-create).`,
    );
  }
}
