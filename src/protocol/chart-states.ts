// The states shown in charts. The dashboard imports this file, so it must not depend on a schema library.

import { shownTaskStates } from "./model.ts";

/** Bars and cells are sent as indexes into this list, so its order is part of the API. */
export const pictureStates = [...shownTaskStates, "lost", "given_back"] as const;
export type ChartState = (typeof pictureStates)[number];
