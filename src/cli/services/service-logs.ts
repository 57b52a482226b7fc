// Prints the output of a service's replicas for `skein logs SERVICE`. Each version is a job with lines of its own.

import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type {
  ServiceDetailView,
  ServiceVersionView,
} from "../../protocol/services/service-views.ts";
import { newestVersion, replicaLabel } from "../../display/service-text.ts";
import type { Cli } from "../invocation/cli.ts";
import { JobLines, type JobLinesOptions } from "../task-output/job-lines.ts";
import { blameSchedule } from "./schedule-instead.ts";
import { keptVersion, type ServiceName } from "./service-name.ts";

const pollMs = 500;

/** Without a version, it follows the service through its deploys. */
export async function showServiceLines(
  client: Client,
  name: ServiceName,
  options: JobLinesOptions,
  cli: Cli,
): Promise<void> {
  const { signal } = cli.io;
  const all = new Map<string, JobLines>();
  let service: ServiceDetailView | undefined = await client
    .service(name.service, { signal })
    .catch((error: unknown) => blameSchedule(error, client, name.service, cli));
  let shown =
    name.version === undefined ? activeVersions(service) : [keptVersion(service, name.version)];
  const began = cli.io.now();
  for (let isFirst = true; ; isFirst = false) {
    for (const { job, number } of shown.filter((one) => !all.has(one.job))) {
      // A version that is restored by a rollback has old log lines, which should not be printed as new output.
      const later = isFirst ? {} : { since: began, tail: undefined };
      const label = (task: number) => replicaLabel(number, task);
      const replicas = { title: `${name.service} v${number}`, label, only: name.replica };
      all.set(job, new JobLines(client, job, { ...options, ...later, replicas }, cli));
    }
    for (const lines of all.values()) await lines.poll();
    if (!options.follow || !service || [...all.values()].some(({ full }) => full)) break;
    await delay(pollMs, signal);
    service = await client.service(name.service, { signal }).catch(unlessRemoved);
    if (!service) cli.say(cli.err.dim(`${name.service} was removed.`));
    else if (name.version === undefined) shown = forgetOld(all, service);
  }
  const silent = [...all.values()].every(({ isEmpty }) => isEmpty);
  for (const lines of all.values()) if (silent || !lines.isEmpty) lines.end();
}

/** Oldest first, so that the newest lines come last. */
function activeVersions(service: ServiceDetailView): readonly ServiceVersionView[] {
  const newest = newestVersion(service);
  const runs = ({ number }: ServiceVersionView) =>
    service.replicaList.some(({ version }) => version === number);
  return service.versions.filter((one) => one === newest || runs(one)).toReversed();
}

/** A version is followed for as long as it is kept, because its last lines arrive after its last replica ended. */
function forgetOld(
  all: Map<string, JobLines>,
  service: ServiceDetailView,
): readonly ServiceVersionView[] {
  for (const job of all.keys())
    if (!service.versions.some((one) => one.job === job)) all.delete(job);
  return activeVersions(service);
}

function unlessRemoved(error: unknown): undefined {
  if (error instanceof SkeinError && error.code === "unknown_service") return undefined;
  throw error;
}
