// The queries of the contact sheet. An <img> cannot send the page's key, so the client fetches each image.

import { keepPreviousData, queryOptions, useQuery, useQueryClient } from "@tanstack/react-query";
import { SkeinError, type JobView } from "../../../src/client/index.ts";
import { errorKinds } from "../../../src/protocol/errors.ts";
import { client } from "./client.ts";

/** A job gets a sheet if one of this many succeeded tasks has an image. */
const sampleTasks = 8;
const sampleMs = 1_000;
const againMs = 15_000;
/** An image that has left the view is freed after this time. */
const keptMs = 10_000;
/** A browser has six connections to a host. Images take turns on three, so the page stays live. */
const lanes: Promise<unknown>[] = [Promise.resolve(), Promise.resolve(), Promise.resolve()];

const mayPass = (error: unknown): boolean =>
  !(error instanceof SkeinError) || errorKinds[error.code].retryable;

/** The image of a succeeded task, or null if it has none. An outcome never changes. */
export const imageQuery = (job: string, task: number) =>
  queryOptions({
    queryKey: ["image", job, task],
    queryFn: async ({ signal }) => {
      const ask = () => client.taskImage(job, task, { signal });
      const turn = Promise.resolve(lanes.shift()).then(ask, ask);
      lanes.push(turn);
      const image = await turn;
      return image ? new Blob([image.bytes.slice()], { type: image.type }) : null;
    },
    staleTime: Infinity,
    gcTime: keptMs,
    refetchInterval: ({ state }) => (state.error && mayPass(state.error) ? againMs : false),
  });

/** The height of the job's first image divided by its width, or undefined while it has no image. */
export function useImageShape({ id, tasks, counts }: JobView): number | undefined {
  const queries = useQueryClient();
  return useQuery({
    queryKey: ["image shape", id],
    enabled: counts.succeeded > 0,
    queryFn: async ({ signal }): Promise<{ seen: number; shape?: number }> => {
      const query = { filter: "state:succeeded", limit: sampleTasks };
      const items = tasks === 1 ? [{ task: 0 }] : (await client.tasks(id, query, { signal })).items;
      let failure: unknown;
      for (const { task } of items) {
        signal.throwIfAborted();
        try {
          const image = await queries.fetchQuery(imageQuery(id, task));
          if (image) return { seen: sampleTasks, shape: await shapeOf(image) };
        } catch (error) {
          // A file that cannot be read may be no image, so it is no reason for a sheet.
          if (mayPass(error)) failure = error;
        }
      }
      if (failure) throw failure;
      return { seen: items.length };
    },
    staleTime: Infinity,
    refetchInterval: ({ state: { data, error } }) =>
      error ? againMs : (data?.seen ?? 0) < Math.min(sampleTasks, counts.succeeded) && sampleMs,
  }).data?.shape;
}

async function shapeOf(image: Blob): Promise<number> {
  // The cell of a damaged image says so.
  const bitmap = await createImageBitmap(image).catch(() => undefined);
  const shape = bitmap ? bitmap.height / bitmap.width : 1;
  bitmap?.close();
  return shape;
}

/** Ranges are rounded to this many tasks, so that not every row that scrolls by costs a request. */
const rangeStep = 50;

/** The tasks from `first` up to `end`. Events refetch them, as they do every list of tasks. */
export function useTaskRange(job: string, first: number, end: number) {
  const from = first - (first % rangeStep);
  const limit = Math.max(1, Math.ceil((end - from) / rangeStep)) * rangeStep;
  return useQuery({
    queryKey: ["tasks", job, from, limit],
    queryFn: ({ signal }) => client.tasks(job, { from, limit }, { signal }),
    placeholderData: keepPreviousData,
    gcTime: keptMs,
    refetchInterval: againMs,
  });
}
