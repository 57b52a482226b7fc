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

const group = "Settings (what is not given stays as it was):";

export function serviceOptions(command: Command): Command {
  const option = (flags: string, text: string) => new Option(flags, text).helpGroup(group);
  const routes = (text: string, before?: readonly string[] | false) =>
    collected(text, before || []);
  const all = [
    option("--replicas <n>", "3, or a range that follows the load: 1..10 (at first: 1)"),
    option("--route <host/path>", "where browsers reach it; may be repeated").argParser(routes),
    option("--no-route", "only programs of the cluster can call it"),
    option(
      "--env <name[=value]>",
      "set a secret variable; NAME takes your own value, and NAME= removes it",
    ).argParser(collected),
    option("--concurrency <n>", "calls that one replica has at a time (at first: 100)").argParser(
      wholeNumber(1, 1_000_000),
    ),
    option("--timeout <time>", "longest wait for a response to begin (at first: 60s)"),
    option("--start <time>", "time for a replica to become ready (at first: 60s)"),
    option("--drain <time>", "time for its calls to end, and again after SIGTERM (at first: 30s)"),
    option("--health </path>", "a path that answers 2xx while a replica is healthy"),
    option("--stop-first", "stop the old version before the new one starts"),
    option("--no-stop-first", "start the new version first (as at first)"),
    option("--needs <k=v...>", "cpu=2, memory=4GiB, gpu=1, or your own").argParser(pairs),
    option("--require <k=v...>", "labels its worker must have").argParser(pairs),
    option("--prefer <k=v...>", "labels to prefer in a worker").argParser(pairs),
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
      "--env: the name of a variable has only letters, digits and _.",
      "Write --env NAME=VALUE, or --env NAME to pass on your own value.",
    );
  }
  if (value !== undefined) return [name, value === "" ? null : value];
  const mine = own[name];
  if (mine !== undefined) return [name, mine];
  throw usageError(
    `--env: ${name} is not set in your environment.`,
    `Export it first, or write --env ${name}=VALUE.`,
  );
}
