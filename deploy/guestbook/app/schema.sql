create table if not exists guests (
  id bigint generated always as identity primary key,
  name text not null check (length(name) between 1 and 80)
);
