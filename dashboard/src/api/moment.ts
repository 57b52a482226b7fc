// The moment that the page shows, if it shows the past (X9). The address names it in `?at=`. The shell reads
// it from there, and everything else asks `useMoment`.

import { createContext, useContext } from "react";
import type { AsOf } from "../../../src/protocol/past/as-of.ts";
import { masterNow } from "./clock.ts";

export interface Moment {
  /** As in the address: a time in ISO 8601, or a batch. */
  readonly at: string;
  /** Undefined until a master has answered for this moment. No screen is shown before that. */
  readonly asOf: AsOf | undefined;
}

export const MomentContext = createContext<Moment | undefined>(undefined);

/** Undefined in the present. */
export const useMoment = (): Moment | undefined => useContext(MomentContext);

export const useIsPast = (): boolean => useMoment() !== undefined;

/** The time from which ages are counted: the moment, or else now on the master's clock. */
export function useShownTime(): number {
  const time = useMoment()?.asOf?.time;
  return time === undefined ? masterNow() : Date.parse(time);
}

/**
 * A moment in an address, or in a link, which may give a batch as a number. A value that names no moment is kept,
 * so that the page reports it and does not show the present in its place.
 */
export function whenIn(value: unknown): string | number | undefined {
  if (value === undefined || value === "") return undefined;
  return typeof value === "string" || typeof value === "number" ? value : JSON.stringify(value);
}

/** The search of a link that leaves the past. Any other link keeps the moment. */
export const toNow = <Search extends object>(search: Search) => ({ ...search, at: undefined });
