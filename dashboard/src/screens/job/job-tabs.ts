// The tabs of the job screen, as they appear in its URL.

export const jobTabs = ["summary", "stream", "grid", "graph", "tasks", "logs"] as const;
export type JobTab = (typeof jobTabs)[number];
