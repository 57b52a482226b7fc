// Turns the settings of a service, as people write them, into the body of a request. Defaults are left to the
// master, because a setting that is not given stays as it was.

import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { parseRoute } from "../../protocol/services/names.ts";
import type { ServiceChangeInput } from "../../protocol/services/service-routes.ts";
import type { TaskNeeds } from "../../options/policy.ts";
import { amountsOf, defined, ms } from "../../options/policy-spec.ts";
import type { Duration } from "../../protocol/units/sizes.ts";

/** The settings of a service. Omitted settings keep their current values. */
export interface ServiceSettings {
  /** A number, or a range such as "1..10" to scale with load. Defaults to 1. */
  readonly replicas?: number | `${number}..${number}` | undefined;
  /** Where browsers reach it: "/", "api.example.com", "example.com/v1". Replaces the entire list. */
  readonly routes?: readonly string[] | undefined;
  /** The maximum number of concurrent calls per replica. Defaults to 100. */
  readonly concurrency?: number | undefined;
  /** The maximum time between the end of a request and the start of its response. Defaults to "60s". */
  readonly timeout?: Duration | undefined;
  /** How long a replica may take to become ready. Defaults to "60s". */
  readonly start?: Duration | undefined;
  /** How long a replica's in-flight calls may take to finish before it is stopped. Defaults to "30s". */
  readonly drain?: Duration | undefined;
  /** A path that returns 2xx while a replica is healthy. With "", an open port is enough. */
  readonly health?: string | undefined;
  /** Environment variables. Every value is kept secret, and null removes a variable. */
  readonly env?: Readonly<Record<string, string | null>> | undefined;
  /** Stops the old version before the new one starts. */
  readonly stopFirst?: boolean | undefined;
  /** What each replica needs. Unlike a task, a replica reserves no `cpu` by default. */
  readonly needs?: TaskNeeds | undefined;
}

/** `prefix` comes before the name of a setting in messages. @throws SkeinError `invalid` */
export function toChange(settings: ServiceSettings, prefix = ""): ServiceChangeInput {
  const { replicas, routes, concurrency, health, env, stopFirst, needs } = settings;
  routes?.forEach(parseRoute);
  if (health && !health.startsWith("/")) {
    throw new SkeinError(
      "invalid",
      `${prefix}health: ${JSON.stringify(health)} is not a valid path.`,
      {
        hint: "Specify a path such as /healthz.",
      },
    );
  }
  return defined({
    replicas: replicas === undefined ? undefined : rangeOf(String(replicas), `${prefix}replicas`),
    routes: routes && [...routes],
    concurrency,
    timeoutMs: ms(settings.timeout, `${prefix}timeout`),
    startMs: ms(settings.start, `${prefix}start`),
    drainMs: ms(settings.drain, `${prefix}drain`),
    health,
    env,
    stopFirst,
    needs: needs && needsOf(needs),
  });
}

function rangeOf(text: string, what: string): { min: number; max: number } {
  const [, from, to = from] = /^(\d+)(?:\.\.(\d+))?$/.exec(text) ?? [];
  const [min, max] = [Number(from), Number(to)];
  if (min <= max && max <= limits.replicasMax) return { min, max };
  const fault =
    min <= max ? `exceeds the limit of ${limits.replicasMax}` : "is not a number or a range";
  throw new SkeinError("invalid", `${what}: ${JSON.stringify(text)} ${fault}.`, {
    hint: "Specify a number such as 3, or a range such as 1..10.",
  });
}

function needsOf(needs: TaskNeeds): ServiceChangeInput["needs"] {
  const amounts = amountsOf(needs);
  const { required, preferred } = needs.labels ?? {};
  return defined({
    amounts: Object.keys(amounts).length > 0 ? amounts : undefined,
    required,
    preferred,
  });
}
