// skein results --whole: lines of a job and of its retries as one. A retry has the inputs of the tasks that did not
// succeed, in rising order: so where a line says that its task is lost, the next line of the retry takes its place.

/**
 * One line for each task of the first job.
 *
 * @param lineage the first job, its retry, the retry of that …
 */
export async function* wholeLines(
  lineage: readonly string[],
  linesOf: (job: string) => AsyncIterable<string>,
): AsyncGenerator<string, void, undefined> {
  const [job, ...retries] = lineage;
  if (job === undefined) return;
  const repeated = wholeLines(retries, linesOf);
  try {
    for await (const line of linesOf(job)) {
      const again = retries.length > 0 && isLost(line) ? await repeated.next() : undefined;
      // A retry that was cancelled while it was made lacks the last tasks: these are as they were.
      yield again?.value ?? line;
    }
  } finally {
    await repeated.return();
  }
}

/** Whether the task did not succeed. One whose result alone is gone did: no retry has it. */
function isLost(line: string): boolean {
  if (!line.startsWith("@")) return false;
  const note = JSON.parse(line.slice(1)) as { readonly state?: string; readonly gone?: boolean };
  return (note.state === "failed" || note.state === "cancelled") && note.gone !== true;
}
