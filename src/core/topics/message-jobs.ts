// Names the jobs by which a message's id is looked up (C15).

import { subscriberJobId, topicAt } from "../../protocol/model/topics.ts";
import type { State } from "../state.ts";

/** A task and the id that a caller gave. For a message, `task` is the address of its topic. */
interface CallerRef {
  readonly task: string;
  readonly id: string;
}

/**
 * The jobs that may exist for a message. Those whose task takes its tenant from the input come first, because a
 * duplicate is compared with the first job found, and must not be mistaken for a message of another tenant.
 */
export function jobsOfMessage({ topics }: State, message: CallerRef): CallerRef[] {
  const topic = topics.get(topicAt(message.task) ?? "");
  if (!topic) return [];
  const id = subscriberJobId(message.task, message.id);
  const jobs: CallerRef[] = [];
  for (const [task, { task: defined }] of topic.subscriptions) {
    if (defined.keysFrom?.tenant) jobs.unshift({ task, id });
    else jobs.push({ task, id });
  }
  for (const task of topic.former) jobs.push({ task, id });
  return jobs;
}
