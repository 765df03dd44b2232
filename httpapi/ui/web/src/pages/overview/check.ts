export interface Check {
  Node: string;
  CheckID: string;
  Name: string;
  Status: 'passing' | 'warning' | 'critical';
  Output: string;
  Notes: string;
  ServiceID: string;
  ServiceName: string;
}
