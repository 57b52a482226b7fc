// Merges the results of a job and its retries, for `skein results --whole`. A retry holds the inputs of the
// unsuccessful tasks in order, so each unsuccessful line is replaced by the retry's next line.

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
      // A retry that was cancelled during its creation lacks the last tasks, which keep their original lines.
      yield again?.value ?? line;
    }
  } finally {
    await repeated.return();
  }
}

/** Whether the task did not succeed. A task whose result is merely gone did succeed, so no retry includes it. */
function isLost(line: string): boolean {
  if (!line.startsWith("@")) return false;
  const note = JSON.parse(line.slice(1)) as { readonly state?: string; readonly gone?: boolean };
  return (note.state === "failed" || note.state === "cancelled") && note.gone !== true;
}
