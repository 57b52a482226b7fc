// The options that `skein serve` and `skein service set` share.

import { Option, type Command } from "commander";
import type { ServiceChangeInput } from "../../protocol/services/service-routes.ts";
import { toChange, type ServiceSettings } from "../../sdk/services/settings.ts";
import { collected, pairs, wholeNumber } from "../invocation/options.ts";
import type { Io } from "../process/io.ts";
import { needsOf, type JobOptions } from "../submit/job-options.ts";
import { usageError } from "../text/errors.ts";

export interface ServiceFlags
  extends
    Omit<ServiceSettings, "routes" | "env" | "needs">,
    Pick<JobOptions, "needs" | "require" | "prefer"> {
  /** False with --no-route. */
  readonly route?: readonly string[] | false;
  readonly env?: readonly string[];
}

const group = "Settings (omitted settings keep their current values):";

export function serviceOptions(command: Command): Command {
  const option = (flags: string, text: string) => new Option(flags, text).helpGroup(group);
  const routes = (text: string, before?: readonly string[] | false) =>
    collected(text, before || []);
  const all = [
    option("--replicas <n>", "a fixed number, or an autoscaling range such as 1..10 (initially 1)"),
    option("--route <host/path>", "public host and path of the service; may be repeated").argParser(
      routes,
    ),
    option("--no-route", "allow calls only from the cluster's clients"),
    option(
      "--env <name[=value]>",
      "set a secret variable; NAME copies it from your environment, and NAME= removes it",
    ).argParser(collected),
    option("--concurrency <n>", "maximum concurrent calls per replica (initially 100)").argParser(
      wholeNumber(1, 1_000_000),
    ),
    option("--timeout <time>", "timeout for a response to begin (initially 60s)"),
    option("--start <time>", "timeout for a replica to become ready (initially 60s)"),
    option(
      "--drain <time>",
      "grace period for in-flight calls, and again after SIGTERM (initially 30s)",
    ),
    option("--health </path>", "health check path, which must return 2xx"),
    option("--stop-first", "stop the old version before the new one starts"),
    option("--no-stop-first", "start the new version first (the initial setting)"),
    option("--needs <k=v...>", "resources: cpu=2, memory=4GiB, gpu=1, custom").argParser(pairs),
    option("--require <k=v...>", "required worker labels").argParser(pairs),
    option("--prefer <k=v...>", "preferred worker labels").argParser(pairs),
  ];
  return all.reduce((added, one) => added.addOption(one), command);
}

export function changeOf(flags: ServiceFlags, own: Io["env"]): ServiceChangeInput {
  const { route, env } = flags;
  const settings = {
    ...flags,
    routes: route === false ? [] : route,
    env: env && Object.fromEntries(env.map((text) => variableOf(text, own))),
    needs: needsOf(flags),
  };
  return toChange(settings, "--");
}

/** Commander would quote a value that it refuses, so secrets are checked here. */
function variableOf(text: string, own: Io["env"]): [name: string, value: string | null] {
  const [, name, value] = /^([A-Za-z_]\w*)(?:=(.*))?$/s.exec(text) ?? [];
  if (name === undefined) {
    throw usageError(
      "--env: a variable name may contain only letters, digits and _.",
      "Use --env NAME=VALUE, or --env NAME to copy the value from your environment.",
    );
  }
  if (value !== undefined) return [name, value === "" ? null : value];
  const mine = own[name];
  if (mine !== undefined) return [name, mine];
  throw usageError(
    `--env: ${name} is not set in your environment.`,
    `Export it first, or use --env ${name}=VALUE.`,
  );
}
