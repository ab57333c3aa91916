import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Files that take longest, most of it waiting: they begin first, so that none is left alone at the end. */
const first = [
  'cluster/monitor',
  'ha/events',
  'check/repair',
  'cluster/members',
  'locks/stress',
  'locks/model',
  'npm/install',
  'datapath/full-storage',
  'volume/crash',
  'check/older',
  'gc/running',
  'gc/crash',
  'datapath/copying',
  'package/package',
  'volume/cbt-model',
];

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const found = first.findIndex((name) => moduleId.endsWith(`test/${name}.test.ts`));
      return found < 0 ? first.length : found;
    };
    return (await super.sort(files)).toSorted((one, other) => rank(one) - rank(other));
  }
}
