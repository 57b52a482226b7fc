// Describes why a connection failed. Node hides the error code in a chain of causes.

export function networkReason(error: unknown): string {
  const words: Record<string, string> = {
    ECONNREFUSED: "connection refused",
    ECONNRESET: "connection reset",
    ENOTFOUND: "no such host",
    EAI_AGAIN: "temporary failure in name resolution",
    EHOSTUNREACH: "no route to host",
    ENETUNREACH: "network is unreachable",
    ETIMEDOUT: "timed out",
  };
  for (let at = error; at instanceof Error; at = at.cause) {
    const code = "code" in at && typeof at.code === "string" ? words[at.code] : undefined;
    if (code !== undefined) return code;
    if (at.cause === undefined) return at.message || at.name;
  }
  return String(error);
}
