// The names under which a history records the enqueues and submits between its steps (F16, I24).

const digestChars = 12;
const effectPattern = /^((?:enqueue|child):.+:)[0-9a-f]{12}$/;

/** `digest` is hexadecimal, and covers the input and its rank among equal ones. */
export function effectName(kind: "enqueue" | "child", task: string, digest: string): string {
  return `${kind}:${task}:${digest.slice(0, digestChars)}`;
}

export function isEnqueue(name: string): boolean {
  return name.startsWith("enqueue:") && effectPattern.test(name);
}

/** The digest differs in every job, so `changes` needs this pattern instead. Returns undefined for any other call. */
export function patternOfEffect(name: string): string | undefined {
  const [, prefix] = effectPattern.exec(name) ?? [];
  return prefix && `${prefix}*`;
}
