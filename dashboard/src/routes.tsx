// Maps URLs to screens. A screen's filter and open tab are part of its URL, and so is the point in time that it shows.

import {
  createRootRoute,
  createRoute,
  createRouter,
  Link,
  retainSearchParams,
} from "@tanstack/react-router";
import { parseSearch, stringifySearch } from "./api/address.ts";
import { typedFilter } from "./api/filter.ts";
import { useIsHistorical, whenIn } from "./api/point-in-time.ts";
import { isMounted, mountedAddresses } from "./api/mount.ts";
import { Apps } from "./screens/apps/apps.tsx";
import { Data } from "./screens/data/data.tsx";
import { Events } from "./screens/events.tsx";
import { Incidents } from "./screens/incidents/incidents.tsx";
import { IncidentReport, SpanReport } from "./screens/incidents/report.tsx";
import { Job, jobTabs, type JobTab } from "./screens/job/job.tsx";
import { Jobs } from "./screens/jobs/jobs.tsx";
import { Login } from "./screens/login.tsx";
import { Masters } from "./screens/masters.tsx";
import { Overview } from "./screens/overview.tsx";
import { HistoricalOverview } from "./screens/historical-overview.tsx";
import { Queues } from "./screens/queues/queues.tsx";
import { Schedules } from "./screens/schedules/schedules.tsx";
import { Service } from "./screens/services/service.tsx";
import { Services } from "./screens/services/services.tsx";
import { Task } from "./screens/task/task.tsx";
import { Worker } from "./screens/workers/worker.tsx";
import { Workers } from "./screens/workers/workers.tsx";
import { Shell } from "./shell/shell.tsx";

const filterOf = (search: Record<string, unknown>): { filter?: string } =>
  typeof search["filter"] === "string" && search["filter"] !== ""
    ? { filter: search["filter"] }
    : {};

function NotHere() {
  return (
    <div className="page">
      <h1>Page not found</h1>
      <p>
        There is no page at this address. <Link to="/">Overview</Link>
      </p>
    </div>
  );
}

function Home() {
  return useIsHistorical() ? <HistoricalOverview /> : <Overview />;
}

type When = string | number | undefined;

const root = createRootRoute({
  component: Shell,
  notFoundComponent: NotHere,
  validateSearch: (search: Record<string, unknown>): { at?: When } =>
    "at" in search ? { at: whenIn(search["at"]) } : {},
  search: { middlewares: [retainSearchParams(["at"])] },
});
const screen = <Path extends string>(
  path: Path,
  component: () => React.ReactNode,
  noHistory?: string,
) => createRoute({ getParentRoute: () => root, path, component, staticData: { noHistory } });

const noHistory = {
  apps: "The list of apps has no history. The Workers screen shows which workers were running at this time.",
  data: "Only the running masters and workers know where a file's copies are stored.",
  masters:
    "Only a running master knows its own and its peers' status. The Overview shows the leader at this time.",
  events:
    "The timeline always extends to the present. Each event's time links to the cluster's state at that time.",
  incidents:
    "Incidents and reports reflect what is known now. Each report links to the time at which it begins.",
};

const jobs = createRoute({
  getParentRoute: () => root,
  path: "/jobs",
  validateSearch: (search: Record<string, unknown>): { filter?: string } => {
    const { filter } = filterOf(search);
    return filter === undefined ? {} : { filter: typedFilter(filter) };
  },
  component: Jobs,
});
const job = createRoute({
  getParentRoute: () => root,
  path: "/jobs/$job",
  validateSearch: (search: Record<string, unknown>): { tab?: JobTab; filter?: string } => {
    const tab = jobTabs.find((one) => one === search["tab"]);
    return { ...filterOf(search), ...(tab && tab !== "summary" ? { tab } : {}) };
  },
  component: Job,
});
const events = createRoute({
  getParentRoute: () => root,
  path: "/events",
  validateSearch: filterOf,
  component: Events,
  staticData: { noHistory: noHistory.events },
});
const report = createRoute({
  getParentRoute: () => root,
  path: "/incidents/report",
  validateSearch: (search: Record<string, unknown>): { since?: When; until?: When } => ({
    since: whenIn(search["since"]),
    until: whenIn(search["until"]),
  }),
  component: SpanReport,
  staticData: { noHistory: noHistory.incidents },
});

export const router = createRouter({
  routeTree: root.addChildren([
    screen("/", Home),
    screen("/login", Login),
    jobs,
    job,
    screen("/jobs/$job/$task", Task),
    screen("/apps", Apps, noHistory.apps),
    screen("/apps/$app", Apps, noHistory.apps),
    screen("/schedules", Schedules),
    screen("/services", Services),
    screen("/services/$service", Service),
    screen("/workers", Workers),
    screen("/workers/$worker", Worker),
    screen("/queues", Queues),
    screen("/data", Data, noHistory.data),
    screen("/masters", Masters, noHistory.masters),
    events,
    screen("/incidents", Incidents, noHistory.incidents),
    report,
    screen("/incidents/$incident", IncidentReport, noHistory.incidents),
  ]),
  parseSearch,
  stringifySearch,
  // Nothing that a screen has kept for one job or worker, such as an error or a selection, carries over to the next.
  defaultRemountDeps: ({ params }) => params,
  scrollRestoration: false,
  ...(isMounted && { rewrite: mountedAddresses }),
});

declare module "@tanstack/react-router" {
  interface Register {
    router: typeof router;
  }
  interface StaticDataRouteOption {
    /** Why the screen cannot be shown for a point in time, if it cannot. */
    noHistory?: string | undefined;
  }
}
