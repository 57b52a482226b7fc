// An incident's findings come with the likeliest root first. Wherever their times are shown, time decides.

export function byTime<Finding extends { readonly since: string }>(
  findings: readonly Finding[],
): Finding[] {
  return findings.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
}
