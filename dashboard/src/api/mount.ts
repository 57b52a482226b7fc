// What differs in a page that an application has mounted (src/worker/hosted/mount/mount.ts). All its screens, files and
// calls share the page's own path, and differ in their query.

import { pageTransport, type Transport } from "../../../src/client/index.ts";
import { pageHeader, type MountMode } from "../../../src/protocol/access/mount.ts";

// The master writes this attribute.
export const mountMode = document.documentElement.dataset["mount"] as MountMode | undefined;
export const isMounted = mountMode !== undefined;

/** A mounted page has no stream of events, so it refetches this often. */
export const mountedPollMs = 2_000;

export const mountedTransport: Transport = (request) => {
  const { pathname, search } = new URL(request.url);
  const url = `${location.origin}${location.pathname}?api=${encodeURIComponent(pathname + search)}`;
  // The application's JSON parser must skip the body, because it would round long integers.
  const type = request.body === undefined ? {} : { "content-type": "application/octet-stream" };
  return pageTransport(() => ({ ...type, [pageHeader]: "1" }))({ ...request, url });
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
