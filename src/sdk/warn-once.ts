// Gives each warning once in a process, however many submits have its cause.

const warned = new Set<string>();

export function warnOnce(
  warning: string,
  say = (text: string): void => process.emitWarning(text, "SkeinWarning"),
): void {
  if (!warned.has(warning)) say(warning);
  warned.add(warning);
}
