/** The app that `skein worker --app` loads. */
import { defineTask } from "skein";
import { runLoop } from "./loop.ts";

export const tasks = [defineTask({ name: "loop", run: runLoop })];
