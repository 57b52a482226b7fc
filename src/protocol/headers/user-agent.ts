// The headers with which every request introduces itself. Common firewalls block a request without a User-Agent, and
// a router may compress the response to one without Accept-Encoding (RFC 9110).

/** A producer cannot read package.json, so a test compares this version with it. */
export const userAgent = "skein/0.10.0";

/** A browser sends its own, and would ask another master for permission to replace them. */
export function withFetchHeaders(
  headers: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  // This layer has no types for any runtime.
  const { navigator } = globalThis as { navigator?: { userAgent?: string } };
  if (navigator?.userAgent?.startsWith("Mozilla/")) return headers;
  return { "user-agent": userAgent, "accept-encoding": "identity", ...headers };
}
