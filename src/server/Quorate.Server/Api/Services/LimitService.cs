using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Tenants;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Tenants;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Sets, deletes and lists the limits of users and prefixes. A limit is stored as the name of a role, so a change adds the new
/// <see cref="StoredLimit"/> and then deletes the old one. In between the lower maximum applies, so an interrupted change leaves
/// either the old limit or the new one in force.
/// </summary>
internal sealed class LimitService(ServiceContext services) : Limits.LimitsBase
{
    private const int MaxSubjectBytes = 1024;

    public override async Task<LimitResponse> LimitSet(LimitRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        List<StoredLimit> wanted = Parse(request, needsMax: true);
        CheckNew(wanted);
        foreach (StoredLimit limit in wanted)
        {
            List<string> old = RolesOf(limit);
            if (!old.Remove(limit.Name))
            {
                await AddRoleAsync(limit.Name, caller, context).ConfigureAwait(false);
            }

            await DeleteRolesAsync(old, caller, context).ConfigureAwait(false);
            if (RolesOf(limit).Count == 0)
            {
                // No role for this limit is left: two concurrent calls have each deleted the role that the other one had added.
                // Add this call's role again.
                await AddRoleAsync(limit.Name, caller, context).ConfigureAwait(false);
            }
        }

        return await DescribeAsync(wanted, caller).ConfigureAwait(false);
    }

    public override async Task<LimitResponse> LimitDelete(LimitRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        List<StoredLimit> unwanted = Parse(request, needsMax: false);
        LimitResponse response = await DescribeAsync(unwanted, caller).ConfigureAwait(false);
        foreach (StoredLimit limit in unwanted)
        {
            await DeleteRolesAsync(RolesOf(limit), caller, context).ConfigureAwait(false);
        }

        return response;
    }

    public override async Task<LimitResponse> LimitList(LimitRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        return await DescribeAsync(request.Limits.Count == 0 ? null : Parse(request, needsMax: false), caller)
            .ConfigureAwait(false);
    }

    private static List<StoredLimit> Parse(LimitRequest request, bool needsMax)
    {
        if (request.Limits.Count is 0 or > LimitMetrics.MaxLimits)
        {
            throw Invalid($"a request must name between 1 and {LimitMetrics.MaxLimits} limits");
        }

        List<StoredLimit> limits = [];
        foreach (Limit given in request.Limits)
        {
            var limit = new StoredLimit(given.Kind, given.Subject, given.Max);
            string? fault = given switch
            {
                { Kind: var kind } when kind == default || !Enum.IsDefined(kind) => "the kind of a limit is not known",
                { Subject.IsEmpty: true } => "the user or prefix of a limit is empty",
                { Subject.Length: > MaxSubjectBytes } when needsMax =>
                    $"the user or prefix of a limit is longer than {MaxSubjectBytes} bytes",
                { HasMax: false } or { Max: < 0 } when needsMax => "a limit needs a maximum of 0 or more",
                _ => limits.Exists(limit.IsSameLimit) ? "a limit is given twice" : null,
            };
            limits.Add(fault is null ? limit : throw Invalid(fault));
        }

        return limits;
    }

    private static EtcdException Invalid(string reason) => new(StatusCode.InvalidArgument, "etcdserver: " + reason);

    private void CheckNew(List<StoredLimit> wanted)
    {
        int count = services.Limits.All.Count;
        foreach (StoredLimit limit in wanted)
        {
            if (!limit.IsOfPrefix && !services.Member.Auth.View.Users.ContainsKey(limit.User))
            {
                throw EtcdErrors.UserNotFound;
            }

            if (RolesOf(limit).Count == 0 && ++count > LimitMetrics.MaxLimits)
            {
                throw Invalid($"a cluster can have at most {LimitMetrics.MaxLimits} limits");
            }
        }
    }

    /// <summary>
    /// Returns the names of the roles that store a limit, by descending maximum. The lowest one is in force, so deleting the
    /// roles in this order does not change the limit until the last is gone.
    /// </summary>
    private List<string> RolesOf(StoredLimit limit)
    {
        List<string> names = [];
        foreach (string name in services.Member.Auth.SettingRoles)
        {
            if (StoredLimit.Parse(name)?.IsSameLimit(limit) == true)
            {
                names.Add(name);
            }
        }

        names.Sort(static (left, right) => StoredLimit.Parse(right)!.Max.CompareTo(StoredLimit.Parse(left)!.Max));
        return names;
    }

    private Task AddRoleAsync(string name, AuthInfo? caller, ServerCallContext context) =>
        ChangeAsync(new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = name } }, caller, context);

    private async Task DeleteRolesAsync(List<string> names, AuthInfo? caller, ServerCallContext context)
    {
        foreach (string name in names)
        {
            var request = new InternalRaftRequest { AuthRoleDelete = new AuthRoleDeleteRequest { Role = name } };
            await ChangeAsync(request, caller, context).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Proposes to add or delete a role. Each such change raises the auth revision, so the one in <c>caller</c> is outdated for
    /// the next change. That does no harm: when these entries are applied, the only check is that their user has the root role.
    /// </summary>
    private async Task ChangeAsync(InternalRaftRequest request, AuthInfo? caller, ServerCallContext context)
    {
        try
        {
            await services.Proposals.ProposeAsync<IMessage>(request, caller, context).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind is EtcdErrorKind.RoleExists or EtcdErrorKind.RoleNotFound)
        {
            // A concurrent call has made the same change.
        }
    }

    /// <param name="wanted">The limits to describe; null for all.</param>
    private async Task<LimitResponse> DescribeAsync(List<StoredLimit>? wanted, AuthInfo? caller)
    {
        List<ActiveLimit> found = [];
        List<Task> scans = [];
        foreach (ActiveLimit limit in services.Limits.All)
        {
            if (wanted?.Exists(limit.Role.IsSameLimit) != false && services.Limits.MaySee(caller?.Username, limit.Role))
            {
                found.Add(limit);
                scans.Add(limit.RefreshAsync());
            }
        }

        await Task.WhenAll(scans).ConfigureAwait(false);
        var response = new LimitResponse
        {
            Header = services.Header(),
            LacksAutoCompaction = services.Member.Options.ClusterWideSettings["auto-compaction-retention"] == "0",
            QuotaBytes = services.Member.Quota,
            IssuesJwts = services.Member.Auth.IssuesJwts,
        };
        foreach (ActiveLimit limit in found)
        {
            response.Limits.Add(new Limit
            {
                Kind = limit.Role.Kind,
                Subject = limit.Role.Subject,
                Max = limit.Role.Max,
                Used = limit.Used,
                Refusals = limit.Refusals,
            });
        }

        return response;
    }
}
