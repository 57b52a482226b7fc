// The point in time that the page shows, if it shows a historical state (X9). The address names it in `?at=`. The shell reads
// it from there, and everything else asks `usePointInTime`.

import { createContext, useContext } from "react";
import type { AsOf } from "../../../src/protocol/point-in-time/as-of.ts";
import { masterNow } from "./clock.ts";

export interface PointInTime {
  /** As in the address: a time in ISO 8601, or a batch. */
  readonly at: string;
  /** Undefined until a master has answered for this point in time. No screen is shown before that. */
  readonly asOf: AsOf | undefined;
}

export const PointInTimeContext = createContext<PointInTime | undefined>(undefined);

/** Undefined in the present. */
export const usePointInTime = (): PointInTime | undefined => useContext(PointInTimeContext);

export const useIsHistorical = (): boolean => usePointInTime() !== undefined;

/** The time from which ages are counted: the point in time, or else now on the master's clock. */
export function useShownTime(): number {
  const time = usePointInTime()?.asOf?.time;
  return time === undefined ? masterNow() : Date.parse(time);
}

/**
 * A point in time in an address, or in a link, which may give a batch as a number. A value that names no point in time is kept,
 * so that the page reports it and does not show the present in its place.
 */
export function whenIn(value: unknown): string | number | undefined {
  if (value === undefined || value === "") return undefined;
  return typeof value === "string" || typeof value === "number" ? value : JSON.stringify(value);
}

/** The search of a link that returns to the present. Any other link keeps the point in time. */
export const toNow = <Search extends object>(search: Search) => ({ ...search, at: undefined });
