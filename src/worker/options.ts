// A worker's options. They are validated before anything is opened, so that masters need not reject them.

import { isIP } from "node:net";
import type { Clock } from "../lib/clock.ts";
import { isWindows } from "../lib/platform.ts";
import type { Dialer } from "../lib/tls/dialer.ts";
import { devicesFault, devicesHint } from "../protocol/compute/devices.ts";
import { toolLabel } from "../protocol/compute/tools.ts";
import { SkeinError } from "../protocol/errors.ts";
import { namePattern } from "../protocol/ids.ts";
import { limits } from "../protocol/limits.ts";
import {
  commandsLabel,
  filesLabel,
  sharingLabel,
  type Amounts,
  type Labels,
  computeLabel,
  stepsLabel,
  variablesLabel,
  prepareLabel,
} from "../protocol/model.ts";
import type { Devices, Takes } from "../protocol/model/workers.ts";
import { checkApp, type WorkerApp } from "./apps/app-options.ts";
import type { ParkedNotice } from "./parked-notices.ts";
import type { AppFailure } from "./slots/common/app-launch.ts";
import type { DataOptions } from "./data/worker-data.ts";
import type { PrepareOptions } from "./environments/prepare-options.ts";
import { originOf } from "./sessions/sessions.ts";
import { checkSandbox, sandboxLabel, type SandboxOptions } from "./slots/parent/sandbox.ts";
import { findTools } from "./tools.ts";

export interface WorkerOptions extends DataOptions, PrepareOptions {
  /** http://host:port of at least one master. */
  readonly masters: readonly string[];
  /** Opens all connections to masters. The default trusts the pin in the token. */
  readonly dialer?: Dialer | undefined;
  /** Called each time a leader has registered this worker, with the address that reached it. */
  readonly onConnected?: ((url: string) => void) | undefined;
  /** Called with the addresses that the masters announce, at first and whenever they change. */
  readonly onMasters?: ((masters: readonly string[]) => void) | undefined;
  readonly version: string;
  /** Amounts in thousandths that extend or override the detected ones. */
  readonly amounts?: Amounts;
  /** Each kind is also offered as an amount. */
  readonly devices?: Devices | undefined;
  readonly labels?: Labels;
  /** The PATH on which the worker looks for installers. Without it, the worker announces none. */
  readonly toolsPath?: string | undefined;
  readonly pool?: string;
  readonly namespace?: string;
  readonly by?: string;
  /** The name by which masters tell machines apart. The default is the system's. */
  readonly hostname?: string | undefined;
  /** The maximum number of slot processes, however small their needs. */
  readonly slotsMax?: number | undefined;
  readonly takes?: Takes | undefined;
  /** The worker loads this app before it connects, and offers its tasks by name. */
  readonly app?: WorkerApp | undefined;
  /** Called when the worker has loaded its app again, after a change or a failure. */
  readonly onReload?: ((app: { name: string; version: string }) => void) | undefined;
  /** Receives the failed attempts of the app, which are otherwise logged as warnings. */
  readonly onAppFailure?: ((failure: AppFailure) => void) | undefined;
  /** Receives the notices about parked jobs, which are otherwise logged as errors. */
  readonly onParked?: ((notice: ParkedNotice) => void) | undefined;
  /** Runs every slot in bubblewrap. */
  readonly sandbox?: SandboxOptions | undefined;
  /** The time by which logs and bundles expire (T4). Without it, none expire on the worker's first day. */
  readonly retentionClock?: Pick<Clock, "wall">;
  /** No user's code runs in this process, so the worker may stop esbuild, which all code of a process shares. */
  readonly ownsProcess?: boolean;
  /** Set by `skein drill`, and by no option of the command line. */
  readonly ofDrill?: boolean;
}

const nameRule = "Use up to 128 letters, digits and _ . : @ # -.";

/** @throws SkeinError `usage` */
export function checkOptions(options: WorkerOptions): void {
  const { masters } = options;
  const wrong = masters.find((url) => originOf(url) === undefined);
  if (wrong !== undefined || masters.length === 0) {
    const message =
      wrong === undefined
        ? "A worker requires a master address"
        : `${wrong} is not a valid address`;
    throw new SkeinError("usage", message, { hint: "Specify masters as http://host:7420." });
  }
  // Only a drill may use names that begin with a colon.
  if (!options.ofDrill) checkOffer(options);
  checkAdvertise(options.advertise);
}

/** @throws SkeinError `usage` */
export function checkAdvertise(address: string | undefined): void {
  if (address === undefined) return;
  const [, host, port = "1"] = /^(\[[\da-f:.]+\]|[\w.-]+)(?::(\d+))?$/i.exec(address) ?? [];
  const isValid = isIP(address) === 6 || (host && Number(port) >= 1 && Number(port) <= 65_535);
  if (isValid && !["0.0.0.0", "::", "[::]"].includes(host ?? address)) return;
  throw new SkeinError("usage", `${JSON.stringify(address)} is not a valid address to advertise.`, {
    hint: "Specify the address at which other machines reach this one, as host or host:port.",
  });
}

type Offer = Pick<
  WorkerOptions,
  "id" | "pool" | "amounts" | "devices" | "labels" | "sandbox" | "app" | "toolsPath" | "prepare"
>;

/** Checks what the worker says about itself. @throws SkeinError `usage` */
export function checkOffer(offer: Offer): void {
  const { id, labels = {}, amounts = {}, pool } = offer;
  checkName("id", id);
  if (offer.app) checkApp(offer.app);
  if (pool !== undefined) checkName("pool", pool);
  for (const name of Object.keys(amounts)) checkName("amount", name);
  for (const name of Object.keys(labels)) checkName("label", name);
  const fault = devicesFault(offer.devices ?? {}, amounts);
  if (fault) throw new SkeinError("usage", fault, { hint: devicesHint });
  if (offer.sandbox) checkSandbox(offer.sandbox);
  else if (labels[sandboxLabel.name] === sandboxLabel.value) {
    const message = "The label sandbox=on is set, but this worker has no sandbox.";
    throw new SkeinError("usage", message, { hint: "Use --sandbox, which sets the label." });
  }
  const names = Object.keys(labelsOf(offer)).length;
  if (names > limits.labelsMax) {
    const message = `A worker can have at most ${limits.labelsMax} labels, not ${names}.`;
    throw new SkeinError("usage", message, { hint: "Remove some. Built-in labels count too." });
  }
  const long = Object.entries(labels).find(([, value]) => value.length > limits.labelCharsMax);
  if (!long) return;
  const message = `Label ${long[0]} has more than ${limits.labelCharsMax} characters.`;
  throw new SkeinError("usage", message, { hint: "Shorten it." });
}

/** The user's labels, and those that the worker sets itself. */
export function labelsOf({ labels, sandbox, toolsPath, prepare }: Offer): Labels {
  const boxed = sandbox && { [sandboxLabel.name]: sandboxLabel.value };
  const all = { ...labels, ...boxed, [commandsLabel.name]: commandsLabel.value };
  // A worker whose labels reach the limit must still be able to register.
  const room = Math.max(0, limits.labelsMax - Object.keys(all).length);
  const tools = findTools(toolsPath)
    .map(toolLabel)
    .filter(({ name }) => !(name in all));
  const builds = prepare === false || isWindows ? [] : [prepareLabel, ...tools];
  const more = [filesLabel, sharingLabel, computeLabel, stepsLabel, ...builds, variablesLabel];
  return {
    ...all,
    ...Object.fromEntries(more.slice(0, room).map(({ name, value }) => [name, value])),
  };
}

function checkName(what: string, name: string): void {
  if (namePattern.test(name)) return;
  const message = `${JSON.stringify(name)} is not a valid worker ${what}.`;
  throw new SkeinError("usage", message, { hint: nameRule });
}
