// Says where the result of a cached job's task came from, or why the task had to run.

import type { UnstoredReason } from "../../../protocol/compute/cache.ts";
import type { AttemptFacts, CacheMiss } from "../../../protocol/compute/facts.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { shortId } from "../../../text/format.ts";
import type { WhyView } from "../../../protocol/views.ts";

const misses: Record<CacheMiss["why"], (job: string) => string> = {
  input: () => "the cache had no result for this input",
  code: (job) =>
    `the cache had no result for this input with the same code, files and settings (job ${job} used different ones). Modification times count unless files are sent with --ignore-mtimes`,
  age: (job) => `the result of job ${job} was older than --cache-age allows`,
  asked: () => "its job requested fresh results with --cache-age 0",
  files: (job) => `job ${job}'s result files were lost, freed or unreachable`,
  unanswered: () => "the cache did not respond to its worker in time",
};

const unseen = "which the cache cannot see. Pass everything the task needs in its input";
const obstacles: Record<UnstoredReason, string> = {
  kept: `its process used ctx.kept, ${unseen}`,
  task: `its function read ctx.task, ${unseen}`,
  labels: `its function read ctx.labels, ${unseen}`,
  tenant: `its function read ctx.tenant, ${unseen}`,
  stepKey: `its function called ctx.stepKey, ${unseen}`,
  skein: "its function used ctx.skein, a step or a checkpoint. Cache its children instead",
  stdout:
    "its stdout was larger than 4 KiB or was not text. Write the output to a file in $SKEIN_OUT",
  files:
    "it names a directory on its worker, or a file there that changed while it ran. Send its inputs, and write its outputs to $SKEIN_OUT",
  stopped:
    "it was asked to stop while running, or left processes that were killed, so it may not have finished its work",
};

export function withCache(view: WhyView, facts: readonly AttemptFacts[]): WhyView {
  const { origin, miss, unstored } = facts.find(({ cache }) => cache)?.cache ?? {};
  const texts = [
    origin &&
      `It reused the result that task ${shortId(origin.job)}/${origin.task} computed at ${sentenceTime(origin.wall)}.`,
    miss && `It ran because ${misses[miss.why](shortId(miss.job ?? ""))}.`,
    unstored && `Its result is not cached, because ${obstacles[unstored]}.`,
  ];
  const reasons = texts.flatMap((text) => (text ? { rule: "cache", text, workers: [] } : []));
  // The last attempt did not run, so its run time would mislead.
  const attempts = origin ? view.attempts.slice(0, -1) : view.attempts;
  const verdict = [view.verdict, ...reasons.map(({ text }) => text)].join(" ");
  return { ...view, verdict, reasons: [...view.reasons, ...reasons], attempts };
}
