// Reports what a master knows about the leader and the journal: which master leads, or why none can.

import type { Leader } from "../../../core/state.ts";
import type { Journal } from "../../../journal/journal.ts";
import { withoutMajority } from "../../../locations/journal-advice.ts";
import { limits } from "../../../protocol/limits.ts";
import { lasting } from "../../../text/format.ts";
import type { Master } from "../../wiring/parts.ts";

const ifSilent: Readonly<Record<string, string>> = {
  etcd: `etcd is not responding. ${withoutMajority}`,
  postgres:
    "PostgreSQL is not responding. Check that it is running, is reachable and has free disk space. The masters will then resume automatically.",
};

const ifRefused =
  "Free up space for the journal, or make it writable. The master then resumes automatically.";
const ifFileHangs =
  "Check the journal's disk, and whether another program holds its lock. The master then resumes automatically.";

/** Returns the leader if it is another master and this master has recent evidence that it is alive. */
export function freshLeader({
  loop,
  leadership,
  identity,
}: Pick<Master, "loop" | "leadership" | "identity">): Leader | undefined {
  const leader = loop.peek((state) => state.leader);
  if (leader === null || loop.leads || leader.id === identity.id) return undefined;
  return leadership.leaderElsewhere() === undefined ? undefined : leader;
}

/** A leader whose lease has expired may have a successor, and would report the successor's jobs and inputs as missing. */
export function holdsLease({ loop, leadership }: Pick<Master, "loop" | "leadership">): boolean {
  return loop.leads && leadership.newsAgeMs() <= limits.leaseMs;
}

/** Why this master cannot use its journal. The engine's own diagnosis comes sooner and has the better remedy. */
export function journalFailure({
  journal,
  loop,
}: Pick<Master, "journal" | "loop">): Journal["failure"] {
  const { outage } = loop.journalWatch;
  if (journal.failure || !outage) return journal.failure;
  const { lastedMs, why = "it does not respond", isRefusal } = outage;
  return {
    text: `This master has been unable to use its journal for ${lasting(lastedMs)}: ${why.replace(/\.$/, "")}.`,
    todo: isRefusal ? ifRefused : (ifSilent[journal.engine] ?? ifFileHangs),
  };
}

/** Returns the advice if the journal's server fails, or has been silent for longer than an election in etcd takes. */
export function adviceOnEngine(
  master: Pick<Master, "journal" | "loop" | "leadership">,
): string | undefined {
  const { journal, leadership } = master;
  const failure = journalFailure(master);
  if (failure) return `${failure.text} ${failure.todo}`;
  const advice = ifSilent[journal.engine];
  return advice && leadership.newsAgeMs() > limits.suspectAfterMs ? advice : undefined;
}
