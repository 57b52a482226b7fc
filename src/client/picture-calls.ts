// The calls that fetch aggregated chart data about the cluster or one job.

import type {
  ErrorGroupsView,
  GridView,
  JobGraphView,
  OverviewView,
  SeriesView,
  StreamView,
} from "../protocol/picture-views.ts";
import type { AskRoute, Query } from "./ask.ts";
import type { CallOptions } from "./calls.ts";
import { queryValues } from "./paths.ts";

export interface PictureClient {
  overview(options?: CallOptions): Promise<OverviewView>;
  series(query?: Partial<Query<"series">>, options?: CallOptions): Promise<SeriesView>;
  stream(job: string, query?: Partial<Query<"stream">>, options?: CallOptions): Promise<StreamView>;
  grid(job: string, query?: Partial<Query<"grid">>, options?: CallOptions): Promise<GridView>;
  errors(job: string, options?: CallOptions): Promise<ErrorGroupsView>;
  graph(job: string, options?: CallOptions): Promise<JobGraphView>;
}

export function pictureCalls(ask: AskRoute) {
  return {
    overview: (options) => ask("overview", {}, options),
    series: (query, options) => ask("series", { query: queryValues(query) }, options),
    stream: (job, query, options) =>
      ask("stream", { params: { job }, query: queryValues(query) }, options),
    grid: (job, query, options) =>
      ask("grid", { params: { job }, query: queryValues(query) }, options),
    errors: (job, options) => ask("errors", { params: { job } }, options),
    graph: (job, options) => ask("graph", { params: { job } }, options),
  } satisfies PictureClient;
}
