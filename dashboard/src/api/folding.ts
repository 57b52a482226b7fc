// Leaves children out of the list of jobs, since one flow could fill it.

import { client } from "./client.ts";
import { termsOf, withoutState } from "./filter.ts";
import { useRead } from "./reads.ts";

/** A filter with one of these fields also finds children. */
const unfolding = ["child", "parent", "asks", "label.flow", "label.*", "search"];

export interface Folding {
  /** The filter to list by. Undefined until it is known whether any child matches. */
  readonly shown: string | undefined;
  readonly folded: number;
  /** The filter for counts by state and for errors. It has any state, and leaves out what the list would fold. */
  readonly scope: string;
}

export function useFolding(filter: string): Folding {
  const folds = !termsOf(filter).some(({ name }) => unfolding.includes(name));
  const { data, isPending, errorUpdateCount } = useRead({
    key: ["job counts", "children", filter],
    enabled: folds,
    ask: (options) => client.jobs({ filter: `${filter} child:true`, limit: 1 }, options),
  });
  const scope = `${withoutState(filter)}${folds ? " child:false" : ""}`.trim();
  if (folds && isPending && errorUpdateCount === 0) return { shown: undefined, folded: 0, scope };
  // The list itself reports an error.
  const folded = folds ? (data?.total ?? 0) : 0;
  return { shown: folded > 0 ? `${filter} child:false`.trim() : filter, folded, scope };
}
