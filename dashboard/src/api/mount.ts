// What differs in a page that an application has mounted (src/worker/hosted/mount/mount.ts). All its screens, files and
// calls share the page's own path, and differ in their query.

import { pageTransport, SkeinError, type Transport } from "../../../src/client/index.ts";
import { onlyFromMaster } from "../../../src/client/transport.ts";
import { pageHeader, type MountMode } from "../../../src/protocol/access/mount.ts";
import { errorIn, ForeignResponse } from "../../../src/protocol/responses.ts";
import { freshness } from "./freshness.ts";

// The master writes this attribute.
export const mountMode = document.documentElement.dataset["mount"] as MountMode | undefined;
export const isMounted = mountMode !== undefined;

/** A mounted page has no stream of events, so it refetches this often. */
export const mountedPollMs = 2_000;

const sendToApplication: Transport = (request) => {
  const { pathname, search } = new URL(request.url);
  const url = `${location.origin}${location.pathname}?api=${encodeURIComponent(pathname + search)}`;
  // The application's JSON parser must skip the body, because it would round long integers.
  const type = request.body === undefined ? {} : { "content-type": "application/octet-stream" };
  return pageTransport(() => ({ ...type, [pageHeader]: "1" }))({ ...request, url });
};

/** How an application's middleware turns a user away. In a browser, a redirect has status 0. */
const loginStatuses = new Set([0, 401, 403]);

export const mountedTransport: Transport = async (request) => {
  try {
    const response = await onlyFromMaster(await sendToApplication(request));
    const refusal = response.status === 403 && errorIn(response, await response.text());
    if (!refusal || !refusal.details.ended) return response;
  } catch (error) {
    if (!(error instanceof ForeignResponse && loginStatuses.has(error.status))) throw error;
  }
  // An application may admit reads, and refuse only changes.
  if (request.method === "GET") freshness.turnedAway();
  const message = "The application has refused this request, so your login has probably ended.";
  throw new SkeinError("forbidden", message, { hint: "Log in again, and reload the page." });
};

/** Maps `?job=ID&task=N` in the address to the router's path `/jobs/ID/N`, and back. */
export const mountedAddresses = {
  input: ({ url }: { readonly url: URL }): URL => {
    const inner = new URL(url);
    const [job, task] = ["job", "task"].map((name) => url.searchParams.get(name));
    const steps = (job ? (task ? [job, task] : [job]) : []).map(encodeURIComponent);
    inner.pathname = ["/jobs", ...steps].join("/");
    for (const name of ["job", "task"]) inner.searchParams.delete(name);
    // A job named ".." would lead to another screen.
    if (!inner.pathname.startsWith("/jobs")) inner.pathname = "/jobs";
    return inner;
  },
  output: ({ url }: { readonly url: URL }): URL => {
    const outer = new URL(url);
    const [, job, task] = /^\/jobs\/([^/]+)(?:\/([^/]+))?/.exec(url.pathname) ?? [];
    const shown = Object.entries({ job, task }).flatMap(([name, value]) =>
      value === undefined ? [] : [`${name}=${value}`],
    );
    outer.pathname = location.pathname;
    outer.search = [...shown, url.search.slice(1)].filter(Boolean).join("&");
    return outer;
  },
};
