// Builds the requests about a queue or a schedule.

import { queryText, type Values } from "../query.ts";
import { stringifyExact } from "../../text/exact-json.ts";
import { checkPlain } from "../../options/checker/plain-json.ts";
import type { CallRequest, SendNamed } from "./tries.ts";
import { newKey } from "../retry.ts";
import type { NamedCallOptions } from "./types.ts";

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly total: number;
  readonly nextCursor: string | null;
}

/** The casts are needed because responses are trusted and not validated. */
export function callsOf(send: SendNamed, subject: string) {
  return {
    /** A standby that lags would not show what the caller has just changed. */
    read: <T>(to: string, query: Values, options?: NamedCallOptions) => {
      const path = to + queryText({ strong: true, ...query });
      return send({ method: "GET", path }, subject, options) as Promise<T>;
    },
    change: <T>(
      method: string,
      path: string,
      json?: object,
      options?: NamedCallOptions,
      withSender?: CallRequest["withSender"],
    ) => {
      checkPlain(json, `A setting of ${subject}`);
      const request = { method, path, body: json && stringifyExact(json), key: newKey() };
      return send({ ...request, withSender }, subject, options) as Promise<T>;
    },
  };
}
