/** Compares three accounts of a soak: what callers were told, what tasks noted, and the jobs that the cluster lists. */
import type { JobView } from "skein";
import type { Told } from "./flow-load.ts";
import { is } from "./flow-tasks.ts";

type Notes = readonly (readonly string[])[];

/** Returns what is wrong. */
export function auditFlows(
  told: ReadonlyMap<number, Told>,
  notes: Notes,
  jobs: readonly JobView[],
) {
  const unseen = new Map(jobs.map((job) => [job.id, job]));
  const byNumber = new Map<number, (readonly string[])[]>();
  for (const note of notes) {
    const n = Number(note[1]);
    byNumber.set(n, [...(byNumber.get(n) ?? []), note]);
  }
  const wrong = [...told].flatMap(([n, one]) =>
    auditOne(n, one, byNumber.get(n) ?? [], unseen).map((why) => `job ${n} (${one.jobId}): ${why}`),
  );
  const extra = [...unseen.values()].map(({ id, task }) => `job ${id} of ${task} is one too many`);
  return [...wrong, ...extra];
}

/** Takes the job, its child and its hook's job out of `unseen`. */
function auditOne(n: number, { jobId, isPaid }: Told, notes: Notes, unseen: Map<string, JobView>) {
  const wrong: string[] = [];
  const of = (what: string) => notes.filter(([first]) => first === what);
  /** A value that was recorded once is the same in every attempt. */
  const only = (what: string) => {
    const values = [...new Set(of(what).map((note) => note[4] ?? ""))];
    if (values.length !== 1) wrong.push(`it was ${what} with ${JSON.stringify(values)}`);
    return values[0] ?? "";
  };
  const claim = (id: string | undefined, task: string, state: string) => {
    const job = unseen.get(id ?? "");
    if (job?.task !== task || job.state !== state)
      wrong.push(`its ${task} is ${job?.state ?? "missing"}, and should have ${state}`);
    unseen.delete(id ?? "");
  };
  claim(jobId, is("plain", n) ? "mail" : "order", is("failing", n) ? "failed" : "succeeded");
  const starts = of("start").map(([, , job, attempt]) => `${job} ${attempt}`);
  if (starts.length === 0) wrong.push("it never ran");
  if (new Set(starts).size < starts.length) wrong.push("an attempt started twice");
  if (is("failing", n)) {
    const [failed, hookJob] = only("refunded").split(" ");
    if (hookJob !== undefined && failed !== jobId) wrong.push(`its hook was told of ${failed}`);
    claim(hookJob, "refund", "succeeded");
  }
  if (is("plain", n)) return wrong;
  only("reserved");
  const attempts = (what: string) => of(what).map((note) => Number(note[3]));
  if (Math.max(...attempts("reserving")) > Math.min(...attempts("reserved")))
    wrong.push("a recorded step ran again");
  if (of("early").length > 0) wrong.push("it woke before the end of its sleep");
  if (only("paid") !== String(isPaid ? n : null)) wrong.push("its sender was told otherwise");
  const [input, child] = only("invoiced").split(" ");
  if (input !== String(n)) wrong.push(`it got the invoice of ${input}`);
  claim(child, "invoice", "succeeded");
  return wrong;
}
