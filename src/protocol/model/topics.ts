// The names under which a message is published and its jobs are stored. Stored jobs keep these ids, so the format must
// never change.
//
// A message is handled like an enqueue, with its topic's address in place of a task's name. No task can have such a name,
// because it contains a slash.

export const topicPrefix = "topic/";

export function addressOf(topic: string): string {
  return topicPrefix + topic;
}

/** The inverse of `addressOf`. Undefined for the name of a task. */
export function topicAt(address: string): string | undefined {
  return address.startsWith(topicPrefix) ? address.slice(topicPrefix.length) : undefined;
}

/** The caller's id of each job of a message. The address keeps it apart from the ids of ordinary enqueues. */
export function subscriberJobId(address: string, messageId: string): string {
  return `${address}/${messageId}`;
}

/** The inverse of `subscriberJobId`. Undefined for any other id. */
export function messageOfJob(callerId: string): { topic: string; id: string } | undefined {
  const slash = callerId.indexOf("/", topicPrefix.length);
  const topic = slash === -1 ? undefined : topicAt(callerId.slice(0, slash));
  return topic === undefined ? undefined : { topic, id: callerId.slice(slash + 1) };
}
