//! Staging of operations and imported pins.

use super::{
    super::{
        backend::{Accepted, Backend},
        counters::Counter,
        mutation::Before,
        plan::{Planned, plan},
        requests::{self, RequestRow},
    },
    Writer,
};
use crate::{
    Pin, ReplicationFactors, UnixMillis,
    ports::{
        consensus::{Applied, AppliedOn, Etag, Operation, OperationKind, Rejection, RequestId},
        datastore::StoreError,
    },
    tables::{Change, stored},
};

impl<B: Backend> Writer<B> {
    /// Evaluates an operation and stages its change:
    ///
    /// 1. If its request ID was used before, the first outcome is returned and nothing changes.
    /// 2. [`plan`] applies the rules of the pinset: it rejects the operation, or says which pin results.
    /// 3. The backend records the change. The Merkle-CRDT, for instance, keeps it for the next delta.
    /// 4. The pin's row is staged, along with its indexes and other derived rows, and the operation's rows of tables.
    /// 5. The outcome is stored under the request ID.
    pub(super) fn submit(
        &mut self,
        operation: &Operation,
        replication: ReplicationFactors,
        now: UnixMillis,
    ) -> Result<Result<Applied, Rejection>, StoreError> {
        let applied_on = self.config.applied_on;
        let hash = operation.request_id.as_ref().map(|_| requests::hash(operation));
        if let (Some(id), Some(hash)) = (&operation.request_id, &hash)
            && let Some(row) = requests::get(&self.staged, id)?
        {
            if row.hash != *hash {
                return Ok(Err(Rejection::RequestMismatch));
            }
            return Ok(Ok(applied(Pin::decode_lossy(&row.key, &row.value), &row.value, applied_on, true)));
        }
        let key = match &operation.kind {
            OperationKind::Pin(pin) | OperationKind::PinUpdate { pin, .. } => pin.key(),
            OperationKind::Unpin(key) => key.clone(),
        };
        let before = Before::read(&self.staged, &key)?;
        let planned = plan(
            operation,
            &key,
            before.as_ref().map(|b| &b.pin),
            before.as_ref().map(|b| b.row.as_slice()),
            replication,
            &self.staged,
            now,
        )?;
        let mut planned = match planned {
            Ok(planned) => planned,
            Err(rejection) => return Ok(Err(rejection)),
        };
        if operation.is_repair
            && let (Planned::Put { value, .. }, Some(before)) = (&mut planned, &before)
        {
            self.backend.mark_repair(&self.staged, &key, before.value(), value)?;
        }
        let change = Accepted {
            key: &key,
            value: match &planned {
                Planned::Put { value, .. } => Some(value),
                Planned::Remove => None,
            },
            previous: before.as_ref().map(Before::value),
        };
        let (mut mutation, backend) = self.mutation(now);
        backend.accept(&mut mutation, change)?;
        let (pin, value) = match planned {
            Planned::Put { pin, value } => {
                mutation.put_pin(&key, &pin, &value, before.as_ref())?;
                (*pin, value)
            }
            Planned::Remove => {
                let Some(before) = before else { return Ok(Err(Rejection::NotPinned)) };
                mutation.remove_pin(&key, &before)?;
                let value = before.value().to_vec();
                (before.pin, value)
            }
        };
        if !operation.rows.is_empty() {
            let change = Change::from(stored::after_staged(mutation.staged, &operation.rows)?);
            change.stage(mutation.staged)?;
            backend.accept_rows(&mut mutation, &key, &change.rows)?;
        }
        let answer = applied(pin, &value, applied_on, false);
        if let (Some(id), Some(hash)) = (&operation.request_id, hash) {
            self.remember(id, RequestRow { hash, key, value }, now);
        }
        Ok(Ok(answer))
    }

    /// Stages an imported pin verbatim, skipping the validation that new pins go through.
    pub(super) fn import(&mut self, pin: &Pin, now: UnixMillis) -> Result<Applied, StoreError> {
        let key = pin.key();
        let value = pin.encode();
        let before = Before::read(&self.staged, &key)?;
        let applied_on = self.config.applied_on;
        let (mut mutation, backend) = self.mutation(now);
        let change =
            Accepted { key: &key, value: Some(&value), previous: before.as_ref().map(Before::value) };
        backend.accept(&mut mutation, change)?;
        match &before {
            Some(before) => mutation.put_pin(&key, pin, &value, Some(before))?,
            None => mutation.put_first_pin(&key, pin, &value),
        }
        Ok(applied(pin.clone(), &value, applied_on, false))
    }

    /// Records a request's outcome under its idempotency key, so that a retry gets the same response.
    fn remember(&mut self, id: &RequestId, row: RequestRow, now: UnixMillis) {
        requests::put(&mut self.staged, id, &row, now);
        self.counters.add(Counter::Requests, 1);
    }
}

fn applied(pin: Pin, value: &[u8], durability: AppliedOn, repeated: bool) -> Applied {
    Applied { pin, etag: Etag::of(value), durability, repeated }
}
