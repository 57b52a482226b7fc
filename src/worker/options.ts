// A worker's options. They are validated before anything is opened, so that masters need not reject them.

import type { Log } from "../lib/log.ts";
import type { Dialer } from "../lib/tls/dialer.ts";
import { SkeinError } from "../protocol/errors.ts";
import { namePattern } from "../protocol/ids.ts";
import { limits } from "../protocol/limits.ts";
import type { Amounts, Labels } from "../protocol/model.ts";
import { originOf } from "./sessions/sessions.ts";

export interface WorkerOptions {
  readonly id: string;
  readonly dataDir: string;
  /** http://host:port of at least one master. */
  readonly masters: readonly string[];
  readonly token?: string | undefined;
  /** Opens all connections to masters. The default trusts the pin in the token. */
  readonly dialer?: Dialer | undefined;
  /** Called each time a leader has registered this worker, with the address that reached it. */
  readonly onConnected?: ((url: string) => void) | undefined;
  /** Called with the addresses that the masters announce, at first and whenever they change. */
  readonly onMasters?: ((masters: readonly string[]) => void) | undefined;
  readonly version: string;
  /** Amounts in thousandths that extend or override the detected ones. */
  readonly amounts?: Amounts;
  readonly labels?: Labels;
  readonly pool?: string;
  readonly namespace?: string;
  readonly by?: string;
  /** The host of the worker's exit port. The default is loopback. */
  readonly listenHost?: string;
  /** The maximum number of slot processes, however small their needs. */
  readonly slotsMax?: number;
  readonly log: Log;
}

const nameRule = "Letters, digits and _ . : @ # -, at most 128.";

/** @throws SkeinError `usage` */
export function checkOptions(options: WorkerOptions): void {
  const { id, masters, labels = {}, amounts = {}, pool } = options;
  const wrong = masters.find((url) => originOf(url) === undefined);
  if (wrong !== undefined || masters.length === 0) {
    const message =
      wrong === undefined ? "A worker needs a master" : `${wrong} is not a valid address`;
    throw new SkeinError("usage", message, { hint: "Name masters as http://host:7420." });
  }
  checkName("id", id);
  if (pool !== undefined) checkName("pool", pool);
  for (const name of Object.keys(amounts)) checkName("amount", name);
  for (const name of Object.keys(labels)) checkName("label", name);
  const names = Object.keys(labels).length;
  if (names > limits.labelsMax) {
    throw new SkeinError("usage", `A worker has at most ${limits.labelsMax} labels, not ${names}.`);
  }
  const long = Object.entries(labels).find(([, value]) => value.length > limits.labelBytesMax);
  if (!long) return;
  const message = `Label ${long[0]} has more than ${limits.labelBytesMax} characters.`;
  throw new SkeinError("usage", message, { hint: "Shorten it." });
}

function checkName(what: string, name: string): void {
  if (namePattern.test(name)) return;
  const message = `${JSON.stringify(name)} cannot be the ${what} of a worker.`;
  throw new SkeinError("usage", message, { hint: nameRule });
}
