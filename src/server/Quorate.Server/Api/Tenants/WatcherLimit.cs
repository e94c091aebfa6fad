using Quorate.Mvcc.Watching;

namespace Quorate.Server.Api.Tenants;

/// <summary>Limits the open watches of a user on this member.</summary>
internal sealed class WatcherLimit(StoredLimit role, WatchCounter watches) : ActiveLimit(role)
{
    public override long Used => watches.Count;

    protected override string Rule => $"is limited to {Role.Max} watchers";
}
