// The job that decides whether a button is shown.

import { useQuery } from "@tanstack/react-query";
import type { JobView } from "../../../../src/client/index.ts";
import { client } from "../../api/client.ts";

/** It shares the query of `useJob` and never polls, so any number of buttons cost at most one request. */
export const useJobForAction = (job: string, enabled: boolean): JobView | undefined =>
  useQuery({
    queryKey: ["job", job],
    queryFn: ({ signal }) => client.job(job, { signal }),
    enabled,
    staleTime: Infinity,
  }).data;
