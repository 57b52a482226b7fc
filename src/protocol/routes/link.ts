// The wire format of a link: a WebSocket that carries the most frequent requests of the API (I12).
//
// Each message is one request or one response. It consists of a head, which is one line of JSON, and the body that
// HTTP would carry. Responses may arrive in any order.
//
// The response to a wait is a stream of lines, and so may take several messages. A client abandons it with a
// `CancelHead`.

export const linkPath = "/v1/link";
/** A master sets this header on the HTTP responses of the routes that it also serves on a link. */
export const linkHeader = "skein-link";

/**
 * The value of `linkHeader` in the response to an upgrade. A master keeps a link open while it receives pings, serves any
 * number of waits and long polls on it, and notifies the client when to retire it.
 */
export type LinkWay = "direct" | "proxied";
/** Both sides close a link that has carried no request for this long. */
export const unusedMsMax = 3_600_000;

/** Masters since 0.12.0 add this word to the `LinkWay`. They also serve each `JobRoute`. */
export const jobsWord = "jobs";
/** Those masters also add this word, which means that they accept `sameToken` in a request. */
export const sameTokenWord = "same-token";

/** The reads and changes of one named job, and the counts and short lists of a queue. A retry may wait for minutes, and stays on HTTP. */
export type JobRoute =
  | "namedJob"
  | "changeNamedJob"
  | "cancelNamedJob"
  | "sendNamedEvent"
  | "jobCounts"
  | "jobs";
export type LinkedRoute = "enqueue" | "attemptSteps" | "waitJobs" | JobRoute;

/** The routes whose requests are POSTs to a constant path. */
export const linkedRoutes: ReadonlyMap<string, LinkedRoute> = new Map<string, LinkedRoute>([
  ["/v1/enqueue", "enqueue"],
  ["/v1/attempt/steps", "attemptSteps"],
]);

/** The stream of ended jobs, or an attempt's long poll for its records. */
export function isWaitPath(path: string): boolean {
  return /^\/v1\/(jobs:wait|attempt\/steps)\?wait=\d+$/.test(path);
}

/** The capture groups are the task, the id, the rest of the path and the name of an event. */
export const jobPathPattern =
  /^\/v1\/tasks\/([^/?]+)\/jobs\/([^/?]+)(|\?strong=true(?:&atLeast=\d{1,15})?|\/cancel|\/events\/([^/?]+))$/;
/** Any other query, such as one for a point in time, stays on HTTP. */
const countsPathPattern =
  /^\/v1\/jobs:counts\?strong=true&filter=[^&?]+&phases=true(?:&atLeast=\d{1,15})?$/;
/** A page of more than 20 jobs would hold up the link's other responses, and HTTP compresses it. */
const shortListPathPattern =
  /^\/v1\/jobs\?strong=true&filter=[^&?]+&values=true(?:&cursor=[^&?]+)?&limit=(?:1?\d|20)(?:&sort=created)?(?:&atLeast=\d{1,15})?$/;
/** A longer path might not fit into a head. */
const pathLengthMax = 1_024;

export function linkedRouteOf(path: string, method = "POST"): LinkedRoute | undefined {
  if (method === "GET" || path.startsWith("/v1/tasks/")) return jobRouteOf(path, method);
  if (method !== "POST") return undefined;
  const route = linkedRoutes.get(path);
  if (route || !isWaitPath(path)) return route;
  return path.startsWith("/v1/jobs:wait") ? "waitJobs" : "attemptSteps";
}

export function jobRouteOf(path: string, method = "POST"): JobRoute | undefined {
  if (path.length > pathLengthMax) return undefined;
  if (method === "GET" && countsPathPattern.test(path)) return "jobCounts";
  if (method === "GET" && shortListPathPattern.test(path)) return "jobs";
  const rest = jobPathPattern.exec(path)?.[3];
  if (rest === undefined) return undefined;
  if (rest === "") return method === "PATCH" ? "changeNamedJob" : undefined;
  if (rest.startsWith("?")) return method === "GET" ? "namedJob" : undefined;
  if (method !== "POST") return undefined;
  return rest === "/cancel" ? "cancelNamedJob" : "sendNamedEvent";
}

export interface RequestHead {
  /** It increases with each request of a link. */
  readonly id: number;
  /** Defaults to POST. */
  readonly method?: string | undefined;
  readonly path: string;
  /** Requests may differ in their tokens, because the attempts of a slot share a link. */
  readonly headers: Readonly<Record<string, string>>;
  /** Reuses the authorization of the link's previous request, so that a caller sends its token only once. */
  readonly sameToken?: true | undefined;
  /** The id of a request that this one must not overtake. If that one is rejected, so is this one. */
  readonly after?: number | undefined;
}

export interface ResponseHead {
  readonly id: number;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** Further messages of this response follow. */
  readonly more?: true;
  /** A client of 0.11.0 needs this to send waits, if a router has removed `linkHeader` from the upgrade. */
  readonly streams?: true;
  /** This master may no longer lead, so further requests need another connection. */
  readonly retire?: true | undefined;
}

export interface CancelHead {
  /** The id of the wait to cancel. The message is ignored if that wait has ended. */
  readonly cancel: number;
}

export function linkMessage(head: RequestHead | ResponseHead | CancelHead, body: string): string {
  return `${JSON.stringify(head)}\n${body}`;
}
