/** A program that enqueues one job and exits. */
import { createProducer } from "skein/producer";
import { inputOf, names, pick } from "../../lib/application.ts";

await createProducer().enqueue(pick(names, 0), inputOf(0));
