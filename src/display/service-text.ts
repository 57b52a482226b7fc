// Display text for services that the command line and the dashboard share.

import { loopbackRemedy } from "../protocol/model/services.ts";
import type {
  ServiceDetailView,
  ServiceVersionView,
  ServiceView,
} from "../protocol/services/service-views.ts";

/** The version that is being deployed, or else the current one, or else the last that was tried. */
export function newestVersion(
  service: Pick<ServiceDetailView, "next" | "current" | "versions">,
): ServiceVersionView | undefined {
  const { next, current, versions } = service;
  return versions.find(({ number }) => number === (next ?? current)) ?? versions[0];
}

export function replicaLabel(version: number, task: number): string {
  return `v${version}/${task}`;
}

/** Ready and wanted replicas, and the range if there is one: "3/3 (1..10)". */
export function replicasText({
  replicas: { min, max, wanted, ready },
}: Pick<ServiceView, "replicas">): string {
  return `${ready}/${wanted}${min === max ? "" : ` (${min}..${max})`}`;
}

const urgency = ["failed", "short", "deploying", "starting", "removing", "ready", "asleep"];

/** For lists that may be cut short. Services of one state keep their order. */
export function worstFirst<Service extends Pick<ServiceView, "state">>(
  services: readonly Service[],
): Service[] {
  return services.toSorted((a, b) => urgency.indexOf(a.state) - urgency.indexOf(b.state));
}

/** The warning about replicas that listen beyond loopback, and its remedy. */
export function exposureOf({ name, exposed = [] }: Pick<ServiceView, "name" | "exposed">) {
  const [first] = exposed;
  if (!first) return undefined;
  const where = /^(?:0\.0\.0\.0|\[::\]):/.test(first.address)
    ? "all addresses"
    : "a network address";
  const all = `${first.address}${exposed.length > 1 ? `, and ${exposed.length - 1} more` : ""}`;
  return {
    what: `${name} listens on ${where} of ${first.worker} (${all}).`,
    why: "Anyone who can reach that machine can call it without a gateway or a key.",
    todo: `${loopbackRemedy}.`,
  };
}

/** Returns the warning of `exposureOf` as one text. */
export function exposureText(service: Pick<ServiceView, "name" | "exposed">): string | undefined {
  const found = exposureOf(service);
  return found && `${found.what} ${found.why} ${found.todo}`;
}
