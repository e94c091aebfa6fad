using System.Text;
using Quorate.Admin.Plans;

namespace Quorate.Etcdctl.Access;

/// <summary>Keeps an import to the changes that somebody has reviewed.</summary>
/// <remarks>
/// The first half of the digest covers the cluster, the file and --delete. The second half covers the changes as they are shown,
/// with their old and new values. An interrupted import leaves other changes, which need a new review.
/// </remarks>
internal sealed class AccessReview
{
    public AccessReview(AccessState now, AccessState target, AccessFile file, bool deletes, ulong clusterId)
    {
        Now = now;
        Target = target;
        Plan = new(now, target);
        Unlisted =
        [
            .. target.Users.Keys.Where(user => user != AccessState.Root && !file.State.Users.ContainsKey(user))
                .Select(user => new AccessChange.User(user, Exists: false) { Roles = now.Users[user] }),
            .. target.Roles.Keys.Where(role => role != AccessState.Root && !AccessState.IsReserved(role))
                .Except(file.State.Roles.Keys).Select(role => new AccessChange.Role(role, Exists: false)),
        ];
        using var text = new StringWriter();
        new AccessFileWriter(text, isAscii: false).Write(file.State);
        Digest = new(HashOf($"{text}") ^ clusterId ^ (deletes ? PlanDigest.OfOption("delete", []) : 0),
            HashOf(string.Join('\n', Plan.Changes)));
    }

    public AccessState Now { get; }

    public AccessState Target { get; }

    public AccessPlan Plan { get; }

    /// <summary>The deletions of the users and roles that the file lacks, and that stay because --delete is not given.</summary>
    public IReadOnlyList<AccessChange> Unlisted { get; }

    public PlanDigest Digest { get; }

    /// <summary>Returns why the plan is not the reviewed one; null if it is, or if nothing is left to do.</summary>
    public string? FindDifference(PlanDigest reviewed)
    {
        if (reviewed.Request != Digest.Request)
        {
            return "the plan was made for another cluster, or the file or --delete has changed since";
        }

        if (reviewed != Digest && Plan.Changes.Count > 0)
        {
            return "users, roles or limits have changed since the plan was made";
        }

        return null;
    }

    private static ulong HashOf(string text) => PlanDigest.HashOf(Encoding.UTF8.GetBytes(text));
}
