//! The `tenant` commands (reference/tenants.md).

use crate::{
    cli::{LimitArgs, TenantCommand},
    failure::Failure,
    session::Session,
};
use cluster_client::{UsageFilter, api_types::TenantEdit};

pub(super) async fn tenant(session: &mut Session, command: TenantCommand) -> Result<(), Failure> {
    let client = session.client.clone();
    let suspended = |is_so| TenantEdit { suspended: Some(is_so), ..TenantEdit::default() };
    let tenant = match command {
        TenantCommand::Create { name, limits } => {
            let tenant = client.create_tenant(&name, &edit_of(&limits)).await?;
            note_orphans(session, &name).await;
            tenant
        }
        TenantCommand::Ls { orphans: true, .. } => return session.print_all(client.orphans().await?).await,
        TenantCommand::Edit { name, limits } => client.edit_tenant(&name, &edit_of(&limits)).await?,
        TenantCommand::Suspend { name } => client.edit_tenant(&name, &suspended(true)).await?,
        TenantCommand::Resume { name } => client.edit_tenant(&name, &suspended(false)).await?,
        TenantCommand::Ls { name: Some(name), .. } => client.tenant(&name).await?,
        TenantCommand::Ls { csv: true, .. } => {
            return Ok(session.output.bytes(&client.tenants_csv().await?)?);
        }
        TenantCommand::Ls { .. } => return session.print_all(client.tenants().await?).await,
        TenantCommand::Rm { name, force } => return Ok(client.remove_tenant(&name, force).await?),
        TenantCommand::Usage { name, from, to, csv } => {
            let [tenant, from, to] = [name, from, to].map(Option::unwrap_or_default);
            let filter = UsageFilter { tenant, from, to };
            return match csv {
                true => Ok(session.output.bytes(&client.usage_csv(&filter).await?)?),
                false => session.print_all(client.usage(&filter).await?).await,
            };
        }
    };
    Ok(session.output.object(&tenant)?)
}

/// Whoever creates a tenant again after a lost store expects its files.
async fn note_orphans(session: &mut Session, name: &str) -> Option<()> {
    let mut orphans = session.client.orphans().await.ok()?;
    loop {
        // A peer of 0.4.0 answers with its tenants.
        let id = orphans.next().await?.ok().filter(|orphan| orphan.created.unix_seconds() <= 0)?.name;
        if id.starts_with(&format!("{name}@@")) {
            session.output.note(&format!("the files of an earlier {name} are kept as the orphan {id}. `files ls --tenant {id}` shows their roots, and `files take --tenant {name} --root <CID>` gives them to this tenant"));
        }
    }
}

fn edit_of(limits: &LimitArgs) -> TenantEdit {
    let given = [limits.max_pins, limits.max_bytes, limits.replication, limits.max_requests];
    let [max_pins, max_bytes, replication, max_requests] = given.map(|limit| limit.map(|limit| limit.0));
    TenantEdit { max_pins, max_bytes, replication, max_requests, suspended: None }
}
