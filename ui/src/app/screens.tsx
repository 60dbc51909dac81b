import type { ComponentType } from "react";
import { Admin } from "../screens/admin/admin.tsx";
import { Compare } from "../screens/compare/compare.tsx";
import { Data } from "../screens/data/data.tsx";
import { Dataset } from "../screens/data/dataset.tsx";
import { Failed } from "../screens/failed/failed.tsx";
import { Nodes } from "../screens/nodes/nodes.tsx";
import { Models } from "../screens/models/models.tsx";
import { NewJob } from "../screens/new-job/new-job.tsx";
import { Profile } from "../screens/profile/profile.tsx";
import { Job } from "../screens/job/job.tsx";
import { Jobs } from "../screens/jobs/jobs.tsx";
import { Try } from "../screens/try/try.tsx";

export interface Screen {
  path: string; // :name is a parameter, which the component gets as a property
  show: ComponentType<any>;
  menu?: string; // its name in the menu
  admin?: boolean; // only admins see it in the menu
  under?: string; // the path of the menu item that it belongs to
}

/** All screens, in the order of the menu. Each has its own folder in screens/. */
export const screens: Screen[] = [
  { path: "/", show: Jobs, menu: "Jobs" },
  { path: "/jobs", show: Jobs, under: "/" }, // for those who shorten an address
  { path: "/jobs/:id", show: Job, under: "/" },
  { path: "/try", show: Try, under: "/" },
  { path: "/new", show: NewJob },
  { path: "/compare", show: Compare, under: "/" },
  { path: "/profile", show: Profile },
  { path: "/data", show: Data, menu: "Data" },
  { path: "/data/:id", show: Dataset, under: "/data" },
  { path: "/models", show: Models, menu: "Models" },
  { path: "/nodes", show: Nodes, menu: "Nodes" },
  { path: "/failed", show: Failed, menu: "Failed" },
  { path: "/admin", show: Admin, menu: "Admin", admin: true },
  // Earlier versions used these addresses, and people have saved them.
  { path: "/runs", show: Jobs, under: "/" },
  { path: "/runs/:id", show: Job, under: "/" },
  { path: "/machines", show: Nodes, under: "/nodes" },
];
