// `skein.serve`: deploys a module or a command, and waits until it takes calls.

import { fileURLToPath } from "node:url";
import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { checkServiceName } from "../../protocol/services/names.ts";
import { exposureText } from "../../display/service-text.ts";
import { put } from "../data/put.ts";
import { nameOfModule, sendCode, type CommandFolder } from "./code.ts";
import { informGateways, routeUrls, sendChange, untilDone } from "./deploy.ts";
import { toChange, type ServiceSettings } from "./settings.ts";
import type { EnvironmentOptions } from "../../options/policy.ts";

/** The path or URL of a module, or a program with its arguments. */
export type Servable = string | URL | readonly [program: string, ...args: string[]];

/** The options of `serve`. */
export interface ServeOptions extends ServiceSettings, CommandFolder {
  /** A command needs a name. A module's default is the name of its file, without the extension. */
  readonly name?: string | undefined;
  /** What each worker installs before it starts a replica. Like `dir`, it must be specified on every deploy. */
  readonly environment?: EnvironmentOptions | undefined;
  /** Aborts the wait. A deploy that the cluster has already stored continues. */
  readonly signal?: AbortSignal | undefined;
}

/** What `serve` returns. */
export interface Served {
  readonly name: string;
  readonly version: number;
  /** False if nothing differed from what was running. */
  readonly changed: boolean;
  /** An address for each route. It is empty if no gateway is connected to the leader. */
  readonly urls: readonly string[];
  /** The names of the tasks that `call` can run. */
  readonly functions: readonly string[];
  /** The warnings that `skein serve` prints, such as for a replica that listens beyond loopback. Absent if there are none. */
  readonly warnings?: readonly string[];
}

export async function serve(
  client: Client,
  what: Servable,
  options: ServeOptions,
): Promise<Served> {
  const { signal } = options;
  const given = what instanceof URL ? fileURLToPath(what) : what;
  const name = nameOf(given, options);
  const change = toChange(options);
  const { runs, hint, ...uploads } = await sendCode(
    client,
    given,
    { ...options, caller: "sdk" },
    (dir, more) => put(client, dir, { ...more, signal }),
  );
  const sent = await sendChange(client, name, { ...change, ...runs }, { ...uploads, signal });
  const service = await untilDone(client, sent, { signal });
  const { version, changed, routes, functions } = service;
  const { gateways, warning } = await informGateways(client, service, signal);
  const urls = routeUrls(routes, gateways);
  const warnings = [exposureText(service), warning, hint].filter((text) => text !== undefined);
  return { name, version, changed, urls, functions, ...(warnings.length > 0 && { warnings }) };
}

function nameOf(given: string | readonly string[], options: ServeOptions): string {
  const isModule = typeof given === "string";
  if (isModule && (options.dir !== undefined || options.exclude !== undefined)) {
    throw new SkeinError(
      "invalid",
      "A module is bundled with its imports, so it has no directory.",
      {
        hint: `Remove dir and exclude, or serve it as a command: ["node", "${given}"].`,
      },
    );
  }
  const name = options.name ?? (isModule ? nameOfModule(given) : undefined);
  if (name === undefined) {
    throw new SkeinError("invalid", "A name is required to serve a command.", {
      hint: 'Add the option { name: "web" }.',
    });
  }
  checkServiceName(name);
  return name;
}
