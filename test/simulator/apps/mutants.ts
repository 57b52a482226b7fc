// Hand-written bugs in the rules for the jobs of an app. Each lets one kind of message do harm when it comes late or
// twice, or when a master is killed in between. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const appMutants: readonly Mutant[] = [
  one(
    "enqueue: an id whose job has retired is taken for new",
    "src/master/api/named/enqueue.ts",
    "&& master.archive.mayHave(one)",
    "&& false",
    6_000_002,
  ),
  one(
    "retry: the new job lacks the steps and events of the old one",
    "src/core/steps/copy.ts",
    "copy.records.length === 0 ||",
    "true ||",
    6_000_005,
  ),
  one(
    "event: one that comes after its timeout is accepted",
    "src/core/steps/events.ts",
    "steps.missed.includes(name) || ",
    "",
    6_000_005,
  ),
  one(
    "step: a request that comes twice is recorded twice",
    "src/core/steps/record.ts",
    "steps.attempt === attempt && steps.request >= request.request",
    "false",
    6_000_004,
  ),
  one(
    "suspension: a wait that ended while it was under way wakes nobody",
    "src/core/steps/deadlines.ts",
    " || steps.lastEnd > seenBy(value)",
    "",
    6_000_005,
  ),
  one(
    "retryAfter: the pause of a key ends at once",
    "src/core/rates/key-pauses.ts",
    "until: time + ms, by",
    "until: time, by",
    6_000_003,
  ),
  one(
    "change: one that comes twice is made twice",
    "src/core/ids/change.ts",
    "  if (known) return known;\n",
    "",
    6_000_001,
  ),
  one(
    "hook: an occurrence stays noted after its job is made",
    "src/core/hooks/fire.ts",
    "isWebhook ? hook.waiting.length : jobs.length",
    "hook.jobs === 0 ? 0 : jobs.length",
    6_000_005,
  ),
  one(
    "delete: an enqueue gets the deleted job that the archive still has",
    "src/master/api/named/find.ts",
    " || deleting.has(row.number)",
    "",
    6_000_005,
  ),
];
