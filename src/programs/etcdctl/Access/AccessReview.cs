using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;

namespace Quorate.Etcdctl.Access;

/// <summary>Keeps an import to the changes that somebody has reviewed, even if it is interrupted and repeated.</summary>
/// <remarks>
/// The first half of the digest covers the cluster, the file and --delete, and so the new values. The second half covers the
/// subjects of the changes. An interrupted import leaves fewer changes, which that hash cannot recognize, and users and roles
/// have no history. So an import with a digest first records a hash of each subject, as the keys of a temporary role that nobody
/// has. A repeat with that digest may make any change that is recorded.
/// </remarks>
internal sealed class AccessReview
{
    private const int HashesPerKey = 512;

    private readonly ulong[] _subjects;

    public AccessReview(AccessState now, AccessState target, AccessFile file, bool deletes, ulong clusterId)
    {
        (Now, Plan) = (now, new(now, target));
        _subjects = [.. Plan.Changes.Where(change => !IsCleanUp(change)).Select(change => HashOf(change.Subject))];
        using var text = new StringWriter();
        new AccessFileWriter(text, isAscii: false).Write(file.State);
        Digest = new(HashOf($"{text}") ^ clusterId ^ (deletes ? PlanDigest.OfOption("delete", []) : 0),
            PlanDigest.HashOf(Join(_subjects)));
    }

    public AccessState Now { get; }

    public AccessPlan Plan { get; }

    public PlanDigest Digest { get; }

    /// <summary>Returns why the plan is not the reviewed one or the rest of it; null if it is.</summary>
    public string? FindDifference(PlanDigest reviewed)
    {
        if (reviewed.Request != Digest.Request)
        {
            return "the plan was made for another cluster, or the file or --delete has changed since";
        }

        HashSet<ulong> recorded = [.. RecordOf(reviewed).Keys.SelectMany(range => range.Key.Chunk(sizeof(ulong)))
            .Where(hash => hash.Length == sizeof(ulong)).Select(hash => BinaryPrimitives.ReadUInt64BigEndian(hash))];
        return reviewed == Digest || recorded.IsSupersetOf(_subjects) ? null
            : "users, roles or limits have changed since the plan was made";
    }

    /// <summary>Returns the steps of the plan, between those that record it and that delete the record.</summary>
    /// <param name="reviewed">A digest without a <see cref="FindDifference"/>.</param>
    public IReadOnlyList<AccessChange> StepsWithRecord(PlanDigest reviewed)
    {
        string role = RoleOf(reviewed);
        var deletion = new AccessChange.Role(role, Exists: false);
        IEnumerable<KeyRange> keys = reviewed != Digest ? []
            : _subjects.Chunk(HashesPerKey).Select(hashes => new KeyRange(ByteString.CopyFrom(Join(hashes)), ByteString.Empty));
        return
        [
            .. (AccessChange[])(Now.Roles.ContainsKey(role) ? [] : [deletion with { Exists = true }]),
            .. keys.Except(RecordOf(reviewed).Keys)
                .Select(key => new AccessChange.Permission(role, key, Rights.None, Rights.Read)),
            .. Plan.Steps.Where(step => !step.Equals(deletion)),
            deletion,
        ];
    }

    private static bool IsCleanUp(AccessChange change) => change switch
    {
        AccessChange.Role role => AccessState.IsTemporary(role.Name),
        AccessChange.Membership membership => AccessState.IsTemporary(membership.RoleName),
        _ => false,
    };

    private static string RoleOf(PlanDigest digest) => $"{AccessState.TemporaryPrefix}plan:{digest}";

    private static ulong HashOf(string text) => PlanDigest.HashOf(Encoding.UTF8.GetBytes(text));

    private static byte[] Join(ulong[] hashes)
    {
        byte[] bytes = new byte[hashes.Length * sizeof(ulong)];
        for (int index = 0; index < hashes.Length; index++)
        {
            BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(index * sizeof(ulong)), hashes[index]);
        }

        return bytes;
    }

    private Dictionary<KeyRange, Rights> RecordOf(PlanDigest digest) => Now.Roles.GetValueOrDefault(RoleOf(digest)) ?? [];
}
