// The header with which every request introduces itself. Common firewalls block a request without a User-Agent.

/** A producer cannot read package.json, so a test compares this version with it. */
export const userAgent = "skein/0.10.0";

/** A browser sends its own, and would ask another master for permission to replace it. */
export function withUserAgent(
  headers: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  // This layer has no types for any runtime.
  const { navigator } = globalThis as { navigator?: { userAgent?: string } };
  if (navigator?.userAgent?.startsWith("Mozilla/")) return headers;
  return { "user-agent": userAgent, ...headers };
}
