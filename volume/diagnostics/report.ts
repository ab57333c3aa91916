import { messageOf } from '../../src/text/error-message.ts';
import { sections } from './sections.ts';

type Title = keyof typeof sections;

/** How long one section may take, in ms. */
const sectionTimeout = 5_000;

/**
 * What someone asks first who is to find a fault. It goes into bug reports: no names of people, hosts, SRs or volumes, no
 * hardware addresses or serial numbers, no secrets.
 *
 * Each section has its own deadline, and says so where it has nothing; none fails the others.
 */
export function describeInstallation(): Promise<string> {
  return describe(Object.keys(sections) as Title[]);
}

/** The same without the sections that read SRs, or that are long. */
export function describeHost(): Promise<string> {
  return describe(['versions', 'host', 'network interfaces', 'gfs2 mounts', 'iscsi', 'services']);
}

async function describe(titles: readonly Title[]): Promise<string> {
  const texts = await Promise.all(
    titles.map(async (title) => {
      const lines = await withDeadline(sections[title]).catch((error: unknown) => [
        `not available: ${messageOf(error)}`,
      ]);
      return [`== ${title} ==`, ...lines].join('\n');
    }),
  );
  return `${texts.join('\n\n')}\n`;
}

async function withDeadline(
  section: () => Promise<readonly string[]> | readonly string[],
): Promise<readonly string[]> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error(`it took more than ${sectionTimeout} ms`)), sectionTimeout);
  try {
    return await Promise.race([promise, section()]);
  } finally {
    clearTimeout(timer);
  }
}
