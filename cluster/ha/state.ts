/**
 * The state of high availability (HA). Every host has a copy. A host changes only its own entry, except that it can mark a lost host as
 * down. So copies can be merged in any order, with the same result.
 */

/**
 * `waiting`: HA is being enabled, and the host has not joined yet.
 * `armed`: the host resets itself when its lease ends. So the other hosts can prove that it is down.
 * `disarming`: the host keeps its lease until the other hosts know that they cannot rely on it.
 * `disarmed`: the host has no lease, and may run VMs.
 * `down`: the host runs no VM. It is off, or has not joined since it booted.
 */
export type Phase = (typeof phases)[number];
const phases = ['waiting', 'armed', 'disarming', 'disarmed', 'down'] as const;

/** A host is a `candidate` before it becomes the `coordinator`. */
export type Role = (typeof roles)[number];
const roles = ['member', 'candidate', 'coordinator'] as const;

/** A host, by its number in corosync and its uuid in xapi. */
export interface HostIdentity {
  readonly nodeId: number;
  readonly uuid: string;
}

export interface HostEntry extends HostIdentity {
  /** Counts how often the host was found dead, or has booted. Late news of an earlier life are ignored. */
  readonly life: number;
  /** Counts the host's own changes in this life. */
  readonly revision: number;
  /** The kernel's id of the boot in which the host wrote this entry. Empty before its first change. */
  readonly boot: string;
  readonly phase: Phase;
  readonly role: Role;
  /** True from `ha_start_daemon` to `ha_stop_daemon`. */
  readonly isStarted: boolean;
  readonly isExcluded: boolean;
}

/** The settings that xapi chooses when it enables HA. */
export interface HaSettings {
  readonly generation: string;
  /** xapi's timeout T, in milliseconds. */
  readonly timeout: number;
  readonly hosts: readonly HostIdentity[];
}

export interface HaState extends HaSettings {
  /** Counts how often HA was enabled. */
  readonly epoch: number;
  readonly isOn: boolean;
  /** The SCSI id of the heartbeat SR's LUN. */
  readonly lun: string;
  readonly hosts: readonly HostEntry[];
}

/** The part of an entry that changes when its host is down. */
export const down = { phase: 'down', role: 'member', isStarted: false } as const;

/** The first state of a new generation. */
export function initialState(settings: HaSettings, lun: string, before: HaState | undefined): HaState {
  const first = { life: 0, revision: 0, boot: '', ...down, phase: 'waiting', isExcluded: false } as const;
  const hosts = settings.hosts.map((host) => ({ ...host, ...first }));
  return { ...settings, epoch: (before?.epoch ?? 0) + 1, isOn: true, lun, hosts };
}

export function mergeStates(one: HaState | undefined, other: HaState | undefined): HaState | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  if (one.epoch !== other.epoch) return one.epoch > other.epoch ? one : other;
  if (one.generation !== other.generation) return one.generation > other.generation ? one : other;
  const hosts = one.hosts.map((entry) =>
    newer(entry, other.hosts.find(({ uuid }) => uuid === entry.uuid) ?? entry),
  );
  return { ...one, isOn: one.isOn && other.isOn, hosts };
}

function newer(one: HostEntry, other: HostEntry): HostEntry {
  return (one.life - other.life || one.revision - other.revision) >= 0 ? one : other;
}

/** The entry of a host after its death. All hosts form the same one. */
export function afterDeath({ nodeId, uuid, life }: HostEntry): HostEntry {
  return { nodeId, uuid, life: life + 1, revision: 0, boot: '', ...down, isExcluded: false };
}

export function withEntry(state: HaState, entry: HostEntry): HaState {
  return { ...state, hosts: state.hosts.map((each) => (each.uuid === entry.uuid ? entry : each)) };
}

/** Whether a host has to reset itself when its lease ends. */
export function needsLease(entry: HostEntry | undefined): boolean {
  return entry?.phase === 'armed' || entry?.phase === 'disarming';
}

/** Whether a host may run VMs. */
export function isLive({ phase }: HostEntry): boolean {
  return phase !== 'down';
}

/** Checks a value from a file or from another host. */
export function isHaState(value: unknown): value is HaState {
  const types = { epoch: 'number', generation: 'string', isOn: 'boolean', timeout: 'number', lun: 'string' };
  return hasTypes(value, types) && Array.isArray(value.hosts) && value.hosts.every(isEntry);
}

function isEntry(value: unknown): boolean {
  return (
    hasTypes(value, {
      nodeId: 'number',
      uuid: 'string',
      life: 'number',
      revision: 'number',
      boot: 'string',
    }) &&
    hasTypes(value, { isStarted: 'boolean', isExcluded: 'boolean' }) &&
    phases.some((phase) => phase === value.phase) &&
    roles.some((role) => role === value.role)
  );
}

function hasTypes(value: unknown, types: Readonly<Record<string, string>>): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  return Object.entries(types).every(([key, type]) => typeof Reflect.get(value, key) === type);
}
