using Quorate.Mvcc.Leasing;

namespace Quorate.Server.Api.Tenants;

/// <summary>Limits the leases of a user, whichever member has granted them.</summary>
internal sealed class LeaseLimit(StoredLimit role, LeaseOwners owners) : ActiveLimit(role)
{
    private readonly string _user = role.User;

    public override long Used => owners.CountOf(_user);

    protected override string Rule => $"is limited to {Role.Max} leases";

    protected override long CostOfLease => 1;
}
