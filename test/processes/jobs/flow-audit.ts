/** Compares three accounts of a soak: what callers were told, what tasks noted, and the jobs that the cluster lists. */
import type { JobView } from "skein";
import type { Told } from "./flow-load.ts";
import { is, taskOf } from "./flow-tasks.ts";

type Note = readonly string[];

export interface Accounts {
  readonly told: ReadonlyMap<number, Told>;
  readonly notes: readonly Note[];
  readonly jobs: readonly JobView[];
  /** The pids of the workers and slots that were killed. */
  readonly killed: ReadonlySet<number>;
}

/** The steps that every flow must have run. It must also have taken one branch of its race. */
const effects = ["reserve", "remind", "quote", "number", "print", "ship", "receipt"];
const branches = ["quoted", "guessed"];

/** Returns what is wrong. */
export function auditFlows({ told, notes, jobs, killed }: Accounts): string[] {
  const unseen = new Map(jobs.map((job) => [job.id, job]));
  const byNumber = new Map<number, Note[]>();
  for (const note of notes) {
    const n = Number(note[1]);
    byNumber.set(n, [...(byNumber.get(n) ?? []), note]);
  }
  const wrong = [...told].flatMap(([n, one]) => {
    const own = byNumber.get(n) ?? [];
    const ofEffects = is("plain", n) ? [] : auditEffects(own, killed);
    return [...auditOne(n, one, own, unseen), ...ofEffects].map(
      (why) => `job ${n} (${one.jobId}): ${why}`,
    );
  });
  const extra = [...unseen.values()].map(({ id, task }) => `job ${id} of ${task} is one too many`);
  const keys = new Set(notes.flatMap((note) => (note[0] === "effect" ? [note[5]] : [])));
  const shared = keys.size < countEffects(notes).distinct ? ["two effects have one key"] : [];
  return [...wrong, ...extra, ...shared];
}

export function countEffects(notes: readonly Note[]): { distinct: number; repeats: number } {
  const all = notes.filter(([what]) => what === "effect").map((note) => `${note[1]} ${note[4]}`);
  const distinct = new Set(all).size;
  return { distinct, repeats: all.length - distinct };
}

/** A step may run again only if its process was killed, and only with the same key. */
function auditEffects(notes: readonly Note[], killed: ReadonlySet<number>): string[] {
  const runsOf = (name: string) => notes.filter((note) => note[0] === "effect" && note[4] === name);
  const taken = branches.filter((name) => runsOf(name).length > 0);
  const wrong = taken.length === 1 ? [] : [`its race took the branches ${JSON.stringify(taken)}`];
  for (const name of [...effects, ...taken]) {
    const runs = runsOf(name);
    const wasKilled = (run: Note) => run.slice(6).some((pid) => killed.has(Number(pid)));
    if (runs.length === 0) wrong.push(`the effect ${name} is missing`);
    if (!runs.slice(0, -1).every(wasKilled))
      wrong.push(
        `the effect ${name} was repeated without a crash, in attempts ${runs.map((run) => run[3]).join(", ")}`,
      );
    if (new Set(runs.map((run) => run[5])).size > 1)
      wrong.push(`the effect ${name} was repeated with another key`);
  }
  return wrong;
}

/** Takes the job, its retry, its children, its receipt and its hook's job out of `unseen`. */
function auditOne(n: number, told: Told, notes: readonly Note[], unseen: Map<string, JobView>) {
  const { jobId, retryId, isPaid } = told;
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
  const hasFailed = is("failing", n) || retryId !== undefined;
  claim(jobId, taskOf(n), hasFailed ? "failed" : "succeeded");
  if (retryId !== undefined) claim(retryId, taskOf(n), "succeeded");
  const starts = of("start").map(([, , job, attempt]) => `${job} ${attempt}`);
  if (starts.length === 0) wrong.push("it never ran");
  if (new Set(starts).size < starts.length) wrong.push("an attempt started twice");
  if (hasFailed) {
    const [failed, hookJob] = only("refunded").split(" ");
    if (hookJob !== undefined && failed !== jobId) wrong.push(`its hook was told of ${failed}`);
    claim(hookJob, "refund", "succeeded");
  }
  if (is("plain", n)) return wrong;
  only("reserved");
  const lastRun = notes.findLastIndex((note) => note[0] === "effect" && note[4] === "reserve");
  if (lastRun > notes.findIndex(([what]) => what === "reserved"))
    wrong.push("a recorded step ran again");
  if (of("early").length > 0) wrong.push("it woke before the end of its sleep");
  if (only("paid") !== String(isPaid ? n : null)) wrong.push("its sender was told otherwise");
  const [input, child] = only("invoiced").split(" ");
  if (input !== String(n)) wrong.push(`it got the invoice of ${input}`);
  claim(child, "invoice", "succeeded");
  if (is("childDeclined", n)) claim(only("refused"), "invoice", "failed");
  claim(only("receipted"), "receipt", "succeeded");
  return wrong;
}
