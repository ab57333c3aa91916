/** Joins the reports of hosts. */
import type { HostReport } from '../../cluster/pool/host-calls.ts';

/** The answer of a host. */
export interface Collected {
  readonly host: string;
  /** The reason, if the host has not answered. */
  readonly report: HostReport | string;
  /** This host's clock before the request and after the answer. */
  readonly asked: readonly [number, number];
}

/** Milliseconds by which clocks may differ without a remark. */
const tolerance = 1_000;

/** The lines of the fences and resets, and those of all events. */
export function formTimeLine(hosts: readonly Collected[]): {
  readonly fences: readonly string[];
  readonly all: readonly string[];
} {
  const events = hosts
    .flatMap(({ host, report }) =>
      typeof report === 'string' ? [] : report.events.map((event) => ({ ...event, host })),
    )
    .sort((a, b) => a.at - b.at);
  const format = ({ at, host, tag, text }: (typeof events)[number]): string =>
    `${new Date(at).toISOString().slice(0, 19).replace('T', ' ')} ${host} ${tag}: ${text}`;
  return {
    fences: events
      .filter(({ text }) => /^Verdict: .* fences |^Reset of this host|^\S+ fence result \d+ /.test(text))
      .map(format),
    all: events.flatMap((event) => [format(event), ...(event.details ?? []).map((line) => `    ${line}`)]),
  };
}

/** Describes a clock that puts the events of its host in the wrong places. */
export function describeClock(
  [began, ended]: HostReport['clock'],
  [sent, received]: Collected['asked'],
): readonly string[] {
  const [behind, ahead] = [sent - began, ended - received];
  if (Math.max(behind, ahead) < tolerance) return [];
  return [
    `Its clock is at least ${Math.floor(Math.max(behind, ahead) / 1000)} s ${behind > ahead ? 'behind' : 'ahead'}. The time line does not correct that.`,
  ];
}
