// An incident's findings are ordered with the likeliest root cause first. Views that show their times sort them by time
// instead.

export function byTime<Finding extends { readonly since: string }>(
  findings: readonly Finding[],
): Finding[] {
  return findings.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
}
