import type { AuditRecord, RunReport } from './run-report.ts';

export const reportJson = (data: RunReport | AuditRecord): string => `${JSON.stringify(data, null, 2)}\n`;
