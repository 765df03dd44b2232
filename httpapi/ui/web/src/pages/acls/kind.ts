import type { ComponentType } from 'preact';
import { apiPath, request, toAPIError, type APIError } from '../../api/client';
import { href } from '../../app/router';
import type { Subject } from '../../apply/inventories';
import type { Link } from '../../components/Page';
import type { Column } from '../../components/Table';
import type { Scope } from '../../components/WriteScope';
import type { Item } from './types';

export interface FieldsProps<T> {
  draft: T;
  update: (change: Partial<T>) => void;
  creating: boolean;
  readOnly: boolean;
}

/** Describes one kind of ACL object to the list and the editor. */
export interface Kind<T extends Item> {
  noun: string;
  title: string;
  /** The path segments below /v1/acl/ for one object and for the list. The UI's URLs use the plural. */
  singular: string;
  plural: string;
  /** Shown while the list is empty. */
  purpose: string;
  deleteWarning: string;
  id: (item: T) => string;
  name: (item: T) => string;
  searchText?: (item: T) => string[];
  columns: Column<T>[];
  /** Where a write of the object applies. */
  scope: (item: T) => Scope;
  blank: () => T;
  /** Returns undefined if the object cannot be cloned. */
  clone: (item: T) => T | undefined;
  undeletable?: (item: T) => boolean;
  /** Set it if `lictor apply` can manage the object. */
  applySubject?: (item: T) => Subject;
  /** Replaces the list as the page to return to. */
  parent?: (item: T) => Link;
  /** Validates a draft and returns the request body. */
  prepare?: (draft: T, creating: boolean) => Promise<T>;
  Fields: ComponentType<FieldsProps<T>>;
  Summary?: ComponentType<{ item: T }>;
  Related?: ComponentType<{ item: T; readOnly: boolean }>;
}

/** An auth method may be named "create", so its page needs a further segment. */
export const itemHref = (plural: string, id: string) =>
  href('acls', plural, id) + (plural === 'auth-methods' ? '/auth-method' : '');

export const itemPath = (singular: string, id: string) => apiPath`/v1/acl/${singular}/${id}`;

/** A missing token is a 403, unlike the other objects. */
export const isMissing = (error?: APIError) => error?.status === 404 || !!error?.message.includes('token does not exist');

export const readItem = <T>(path: string) =>
  request<T>(path).catch((error) => {
    if (isMissing(toAPIError(error))) return undefined;
    throw error;
  });
