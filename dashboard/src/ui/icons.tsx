// The dashboard's icons: 16 by 16, in the current text color.

const paths = {
  overview: "M2 9h4l2-6 3 10 2-4h1",
  jobs: "M3 4h10M3 8h10M3 12h6",
  apps: "M8 2l5.5 3v6L8 14l-5.5-3V5zM2.5 5 8 8l5.5-3M8 8v6",
  schedules: "M2.5 3.5h11v10h-11zM2.5 6.5h11M5.5 2v3M10.5 2v3M5.5 9.5h.01M8 9.5h.01",
  services: "M2 5.5h11m0 0L10.5 3M13 5.5 10.5 8M14 10.5H3m0 0L5.5 8M3 10.5 5.5 13",
  workers: "M3 3h10v4H3zM3 9h10v4H3zM5.5 5h.01M5.5 11h.01",
  data: "M3 4c0-2.5 10-2.5 10 0S3 6.5 3 4v8c0 2.5 10 2.5 10 0V4M3 8c0 2.5 10 2.5 10 0",
  queues: "M2 4h7M2 8h7M2 12h7M12 5v6m0 0 2-2m-2 2-2-2",
  masters: "M8 2l5 3v6l-5 3-5-3V5zM8 2v12M3 5l10 6M13 5 3 11",
  events: "M8 3v5l3 2M8 2a6 6 0 1 1-6 6",
  search: "M7 2.5a4.5 4.5 0 1 1 0 9 4.5 4.5 0 0 1 0-9zM10.3 10.3 14 14",
  theme: "M8 2a6 6 0 1 0 6 6 4.5 4.5 0 0 1-6-6z",
  terminal: "M2 3h12v10H2zM4.5 6l2 2-2 2M8.5 10H11",
  keyboard: "M1.5 4h13v8h-13zM4 6.5h.01M6.7 6.5h.01M9.3 6.5h.01M12 6.5h.01M5 9.5h6",
  copy: "M5 5h8v8H5zM3 11V3h8",
  pause: "M5 3v10M11 3v10",
  play: "M5 3l8 5-8 5z",
  close: "M4 4l8 8M12 4l-8 8",
  left: "M10 3 5 8l5 5",
  right: "M6 3l5 5-5 5",
  back: "M2.5 8a5.5 5.5 0 1 0 1.7-4M4 1.5v2.7h2.7M8 5.2V8l2 1.3",
  incidents: "M8 2.5 14 13H2zM8 6.5v3M8 11.3h.01",
  out: "M6 3H3v10h3M10 5l3 3-3 3M13 8H6",
} as const;
export type IconName = keyof typeof paths;

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg className="icon" viewBox="0 0 16 16" aria-hidden="true" focusable="false">
      <path d={paths[name]} />
    </svg>
  );
}
