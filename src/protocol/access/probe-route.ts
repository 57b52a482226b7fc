// The route with which `skein doctor` tests whether large packets arrive.

import { z } from "zod";
import { limits } from "../limits.ts";
import type { Route } from "../route.ts";
import { may } from "./may.ts";

export const probeRoute = {
  method: "POST",
  path: "/v1/probe",
  may: [...may.view, "worker", "gateway"],
  summary: "Send and receive padding to test the network; has no side effects",
  body: z.strictObject({
    padding: z.string().max(limits.probeBytesMax).default(""),
    answerBytes: z.int().min(0).max(limits.probeBytesMax).default(0),
  }),
  answer: z.object({ padding: z.string() }),
} as const satisfies Route;
