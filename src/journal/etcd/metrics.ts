// Reads etcd's metrics page for figures that its API may not report: the quota before 3.6, and the usage if
// authentication is enabled and our user is not an administrator.

import { get as httpGet } from "node:http";
import { get as httpsGet } from "node:https";
import { asError } from "../../lib/as-error.ts";
import { EngineUnavailable } from "../unavailable.ts";
import type { EtcdConfig } from "./url.ts";

export interface EtcdMetrics {
  readonly quota: number | undefined;
  /** The size of the database file, including free pages. */
  readonly bytes: number | undefined;
  readonly bytesInUse: number | undefined;
}

const metricsMs = 1_000;
const pageBytesMax = 4 * 1024 * 1024;

/**
 * Returns undefined if the page is missing or forbidden. Rejects with `EngineUnavailable` if the member is
 * unreachable or slow.
 */
export async function readMetrics(
  endpoint: string,
  config: EtcdConfig,
): Promise<EtcdMetrics | undefined> {
  const page = await fetchPage(`${endpoint}/metrics`, config).catch((cause: unknown) => {
    if (!isAway(cause)) return undefined;
    const why = asError(cause).message;
    throw new EngineUnavailable(`failed to read ${endpoint}/metrics: ${why}`, { cause });
  });
  return page === undefined ? undefined : parseMetrics(page);
}

export function parseMetrics(page: string): EtcdMetrics {
  const value = (name: string): number | undefined => {
    const found = Number(new RegExp(`^${name} (\\S+)`, "m").exec(page)?.[1]);
    return Number.isFinite(found) ? found : undefined;
  };
  const quota = value("etcd_server_quota_backend_bytes");
  return {
    // etcd reports a negative value if it has no quota.
    quota: quota === undefined || quota > 0 ? quota : Number.MAX_SAFE_INTEGER,
    bytes: value("etcd_mvcc_db_total_size_in_bytes"),
    bytesInUse: value("etcd_mvcc_db_total_size_in_use_in_bytes"),
  };
}

/** An unreachable member refuses the connection or times out. A port without HTTP/1 resets it instead. */
function isAway(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const code = "code" in error ? error.code : undefined;
  return code === "ECONNREFUSED" || code === "ABORT_ERR" || error.name === "TimeoutError";
}

function fetchPage(url: string, { tls }: EtcdConfig): Promise<string> {
  return new Promise((resolve, reject) => {
    const get = tls ? httpsGet : httpGet;
    const signal = AbortSignal.timeout(metricsMs);
    const request = get(url, { ...tls, signal, agent: false }, (response) => {
      let page = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        page += chunk;
        if (page.length > pageBytesMax) request.destroy(new Error("too long"));
      });
      response.on("end", () => resolve(page));
      response.on("error", reject);
    });
    request.on("error", reject);
  });
}
