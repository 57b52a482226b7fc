// The query parameters that hold milliseconds. They also accept the usual formats of durations and times.

import { z } from "zod";
import { msOfWords } from "../units/duration.ts";
import { exactTime } from "../units/time.ts";

/** A duration such as "30s" may stand for its milliseconds. */
export const waitQuery = z.preprocess(
  (text) => msOfWords(String(text)) ?? text,
  z.coerce.number().int().min(0).max(300_000),
);

/** Milliseconds since 1970, or a time with a zone. */
export const sinceQuery = z.preprocess(
  (text) => exactTime(String(text)) ?? text,
  z.coerce.number().min(0),
);
