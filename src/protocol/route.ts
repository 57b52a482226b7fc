// The description of one API route.

import type { z } from "zod";

export interface Route {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  readonly summary: string;
  readonly params?: z.ZodType;
  readonly query?: z.ZodType;
  /** The schema of a JSON body. `takes` lists other content types. */
  readonly body?: z.ZodType;
  readonly takes?: readonly string[];
  readonly answer?: z.ZodType;
  /** The content types of responses that are not JSON. */
  readonly gives?: readonly string[];
  readonly status?: number;
}
