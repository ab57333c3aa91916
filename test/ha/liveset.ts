/** Reads a liveset as strictly as xapi does (xen-api, ocaml/xapi/xha_interface.ml). */

const flags = ['liveness', 'master', 'statefile_access', 'statefile_corrupted', 'excluded'] as const;

export type LivesetHost = Readonly<Record<(typeof flags)[number], boolean>> & { readonly id: number };

/** The uuid of the test host with that number. */
export function uuidOf(host: number): string {
  return `00000000-0000-4000-8000-${String(host).padStart(12, '0')}`;
}

/** Throws for anything that would stop xapi's failover. */
export function parseLiveset(text: string, self: number): readonly LivesetHost[] {
  const read = (within: string, name: string, form: string): string => {
    const value = new RegExp(`<${name}(?: [^>]*)?>\\s*(${form})\\s*</${name}>`, 's').exec(within)?.[1];
    if (value === undefined) throw new Error(`The liveset has no valid ${name}: ${text}`);
    return value;
  };
  const whole = read(text, 'ha_liveset_info', '.*');
  read(whole, 'status', 'Online');
  read(read(whole, 'localhost', '.*'), 'HostID', uuidOf(self));
  const hosts = [...whole.matchAll(/<host>.*?<\/host>/gs)].map(([host]) => ({
    id: Number(read(host, 'HostID', '[0-9a-f-]{36}').slice(-12)),
    ...Object.fromEntries(flags.map((flag) => [flag, read(host, flag, 'TRUE|FALSE') === 'TRUE'])),
  })) as LivesetHost[];
  if (hosts.filter(({ master }) => master).length > 1) throw new Error('The liveset has two masters.');
  return hosts;
}
