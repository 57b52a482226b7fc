// Validates messages from other masters at the edge. Unknown kinds are dropped, because a newer version may
// send more (L11). A malformed message of a known kind ends the connection.

import { hashPattern, namePattern } from "../../../protocol/ids.ts";
import { limits } from "../../../protocol/limits.ts";
import { truncateText } from "../../../protocol/text.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { FromStandby, PeerMessage, ToStandby } from "../../../protocol/peer-messages.ts";
import {
  asFields,
  incarnationPattern,
  isWhole,
  list,
  checkText,
} from "../../access/sockets/message-fields.ts";
import { MessageError, textMax, checkWhole, wrong } from "../../access/sockets/message-fields.ts";
import type { Fields } from "../../access/sockets/message-fields.ts";

type Checks<Message extends { readonly kind: string }> = {
  readonly [K in Message["kind"]]: (message: Fields) => void;
};

/** Larger than any cluster needs, but small enough that one message cannot stall this process. */
const namesMax = 100_000;
const addressesMax = 16;

const fromStandby: Checks<FromStandby> = {
  hello(message) {
    range(message, "protocol");
    checkAddresses(list(message, "addresses"));
    checkIdentity(message);
  },
  standing(message) {
    for (const name of ["applied", "watermark", "snapshot", "doubts"]) checkWhole(message, name);
    for (const name of ["wall", "memoryBytes", "heapBytes"]) checkWhole(message, name);
    checkAlerts(list(message, "troubles"));
    if (message["lost"] !== undefined) checkWhole(message, "lost");
    if (message["gaps"] !== undefined) checkGaps(asFields(message["gaps"], "gaps"));
    if (message["reach"] !== undefined) checkReach(asFields(message["reach"], "reach"));
  },
  have(message) {
    checkHashes(message);
    checkWhole(message, "applied");
  },
  goodbye: checkReason,
};

const toStandby: Checks<ToStandby> = {
  welcome(message) {
    checkIdentity(message);
    checkWhole(message, "protocol");
    checkWhole(message, "term");
    const { leads } = message;
    if (typeof leads !== "boolean") throw wrong("leads", leads, "true or false");
  },
  appended(message) {
    checkWhole(message, "index");
    const { isIdle = false } = message;
    if (typeof isIdle !== "boolean") throw wrong("isIdle", isIdle, "true or false");
    for (const key of message["stopped"] === undefined ? [] : names(message, "stopped")) {
      if (typeof key !== "string") throw wrong("stopped", key, "strings");
    }
  },
  fetch(message) {
    checkHashes(message);
    checkWhole(message, "after");
  },
  refuse(message) {
    checkText(message, "code");
    checkText(message, "message", Infinity);
  },
  goodbye: checkReason,
};

/** @throws MessageError */
export function checkFromStandby(messages: readonly unknown[]): readonly FromStandby[] {
  return check<FromStandby>(messages, fromStandby);
}

/** @throws MessageError */
export function checkToStandby(messages: readonly unknown[]): readonly ToStandby[] {
  return check<ToStandby>(messages, toStandby);
}

function check<Message extends PeerMessage>(
  messages: readonly unknown[],
  checks: Readonly<Record<string, (message: Fields) => void>>,
): readonly Message[] {
  return messages.flatMap((raw) => {
    const message = asFields(raw, "a message");
    const kind = message["kind"];
    if (typeof kind !== "string" || !Object.hasOwn(checks, kind)) return [];
    checks[kind]?.(message);
    return [shortened(message as unknown as Message)]; // it has the shape of its kind
  });
}

function checkIdentity(message: Fields): void {
  const { id, incarnation, wall } = message;
  if (typeof id !== "string" || !namePattern.test(id)) throw wrong("id", id, "a name");
  if (typeof incarnation !== "string" || !incarnationPattern.test(incarnation)) {
    throw wrong("incarnation", incarnation, "letters and digits");
  }
  checkText(message, "version");
  if (message["tzdata"] !== undefined) checkText(message, "tzdata");
  checkText(message, "journalId");
  range(message, "levels");
  if (!Number.isFinite(wall)) throw wrong("wall", wall, "milliseconds");
}

function checkAddresses(addresses: readonly unknown[]): void {
  if (addresses.length > addressesMax) throw new MessageError("too many addresses");
  for (const address of addresses) {
    if (typeof address !== "string" || address.length > textMax || !URL.canParse(address)) {
      throw wrong("addresses", address, "URLs");
    }
  }
}

function checkAlerts(troubles: readonly unknown[]): void {
  if (troubles.length > limits.alertsMax) throw new MessageError("too many troubles");
  for (const raw of troubles) {
    const trouble = asFields(raw, "a trouble");
    const { level, hint, facts } = trouble;
    if (level !== "warn" && level !== "bad") throw wrong("level", level, "warn or bad");
    checkText(trouble, "name");
    checkText(trouble, "text", pastLimits.alertTextMax);
    if (hint !== null) checkText(trouble, "hint", pastLimits.alertTextMax);
    checkWhole(trouble, "firstMs");
    checkWhole(trouble, "lastMs");
    if (facts !== undefined) checkFacts(asFields(facts, "facts"));
  }
}

function checkGaps(gaps: Fields): void {
  for (const raw of names(gaps, "missing")) {
    for (const end of ["first", "last"]) checkWhole(asFields(raw, "a range"), end);
  }
  const { repair } = gaps;
  if (repair !== "running" && repair !== "pending" && repair !== "impossible") {
    throw wrong("repair", repair, "running, pending or impossible");
  }
  if (gaps["error"] !== undefined) checkText(gaps, "error", Infinity);
}

function checkReach(reach: Fields): void {
  for (const name of ["workers", "unserved"]) checkWhole(reach, name);
}

function checkFacts(facts: Fields): void {
  const isPlain = (value: unknown) =>
    typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  const areFit =
    Object.values(facts).every(isPlain) && JSON.stringify(facts).length <= pastLimits.alertTextMax;
  if (!areFit) throw wrong("facts", facts, "a few strings, numbers and booleans");
}

function range(message: Fields, name: string): void {
  const [min, max] = list(message, name);
  if (!isWhole(min) || !isWhole(max)) throw wrong(name, message[name], "[min, max]");
}

function checkHashes(message: Fields): void {
  for (const hash of names(message, "hashes")) {
    if (typeof hash !== "string" || !hashPattern.test(hash)) throw wrong("hashes", hash, "hashes");
  }
}

function names(message: Fields, name: string): readonly unknown[] {
  const all = list(message, name);
  if (all.length > namesMax) throw new MessageError(`${all.length} ${name} in one message`);
  return all;
}

function checkReason(message: Fields): void {
  checkText(message, "reason", Infinity);
}

function shortened<Message extends PeerMessage>(message: Message): Message {
  if (message.kind === "goodbye")
    return { ...message, reason: truncateText(message.reason, textMax) };
  if (message.kind === "refuse")
    return { ...message, message: truncateText(message.message, textMax) };
  return message;
}
