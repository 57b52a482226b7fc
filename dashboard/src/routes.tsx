// Maps URLs to screens. A screen's filter and open tab are part of its URL.

import { createRootRoute, createRoute, createRouter, Link } from "@tanstack/react-router";
import { Data } from "./screens/data/data.tsx";
import { Events } from "./screens/events.tsx";
import { Job, jobTabs, type JobTab } from "./screens/job/job.tsx";
import { Jobs } from "./screens/jobs/jobs.tsx";
import { Login } from "./screens/login.tsx";
import { Masters } from "./screens/masters.tsx";
import { Overview } from "./screens/overview.tsx";
import { Queues } from "./screens/queues.tsx";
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
      <h1>There is nothing here</h1>
      <p>
        No page has this address. <Link to="/">Overview</Link>
      </p>
    </div>
  );
}

const root = createRootRoute({ component: Shell, notFoundComponent: NotHere });
const at = <Path extends string>(path: Path, component: () => React.ReactNode) =>
  createRoute({ getParentRoute: () => root, path, component });

const jobs = createRoute({
  getParentRoute: () => root,
  path: "/jobs",
  validateSearch: filterOf,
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
});

export const router = createRouter({
  routeTree: root.addChildren([
    at("/", Overview),
    at("/login", Login),
    jobs,
    job,
    at("/jobs/$job/$task", Task),
    at("/schedules", Schedules),
    at("/services", Services),
    at("/services/$service", Service),
    at("/workers", Workers),
    at("/workers/$worker", Worker),
    at("/queues", Queues),
    at("/data", Data),
    at("/masters", Masters),
    events,
  ]),
  scrollRestoration: false,
});

declare module "@tanstack/react-router" {
  interface Register {
    router: typeof router;
  }
}
