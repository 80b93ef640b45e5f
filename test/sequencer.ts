import { BaseSequencer, type TestSpecification } from 'vitest/node';

/**
 * These kinds come last, in this order. Stories come before them: they mostly wait, which leaves the processors to the lab
 * beside them. The files of one kind stay together, because a process goes on only with files of its kind.
 */
const LAST = ['stand-in', 'mutations', 'shells', 'search', 'equipped', 'check', 'unit'];

/** Within each kind, vitest takes the longest file first. */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const place = ({ project }: TestSpecification): number => LAST.indexOf(project.name);
    return (await super.sort(files)).toSorted((one, other) => place(one) - place(other));
  }
}
