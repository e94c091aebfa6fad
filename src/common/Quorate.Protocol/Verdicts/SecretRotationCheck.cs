namespace Quorate.Protocol.Verdicts;

/// <summary>Finds the next step in the rotation of a cluster secret from what the members report.</summary>
internal static class SecretRotationCheck
{
    /// <summary>
    /// Returns the next step as a concern; null if no rotation is under way. The concern includes a command once the previous CAs
    /// can be retired.
    /// </summary>
    public static Concern? Find(IReadOnlyList<MemberObservation> members)
    {
        MemberObservation[] holders = [.. members.Where(member => member.Secret is not null)];
        if (holders.MaxBy(member => (member.Secret!.Generation, !member.Secret.TrustsPrevious)) is not { } source)
        {
            return null;
        }

        SecretReport latest = source.Secret!;
        MemberObservation[] lacking = Array.FindAll(holders, member =>
            (member.Secret!.Fingerprint, member.Secret.TrustsPrevious) != (latest.Fingerprint, latest.TrustsPrevious));
        if (lacking.Length > 0)
        {
            // The latest secret trusts another one only while it keeps its previous CAs, and only one generation back. A member
            // with any other secret is cut off. The cluster may still look healthy then, because open connections keep working,
            // but new ones will be refused.
            bool isCutOff = lacking.Any(member => member.Secret!.Fingerprint != latest.Fingerprint
                && (!latest.TrustsPrevious || member.Secret.Generation < latest.Generation - 1));
            return new Concern(isCutOff ? ConcernKind.SecretMismatch : ConcernKind.SecretRotation, 0,
                $"The latest cluster secret (generation {latest.Generation}) is missing on {Labels(lacking)}"
                + $"{(isCutOff ? ", so new connections between the members fail" : "")}. Copy the file of {source.Label} there");
        }

        MemberObservation newest = holders.MaxBy(member => member.Secret!.ExternalChanged)!;
        if (Array.FindAll(holders, member => member.Secret!.ExternalChanged != newest.Secret!.ExternalChanged) is [_, ..] behind)
        {
            return new Concern(ConcernKind.SecretRotation, 0, "The last change of the external client CAs is missing on "
                + $"{Labels(behind)}. Copy the cluster secret of {newest.Label} there");
        }

        return latest.TrustsPrevious ? Retirement(members, holders) : null;
    }

    private static Concern Retirement(IReadOnlyList<MemberObservation> members, MemberObservation[] holders)
    {
        string callers = string.Join(", ", holders.SelectMany(member => member.Secret!.PreviousCallers).Distinct());
        if (callers.Length > 0)
        {
            return new Concern(ConcernKind.SecretRotation, 0, $"The previous CAs are still used by {callers}, or were within "
                + "the last ten minutes. If these programs already run with new credentials, wait until that time has passed. "
                + "If not, run `etcdctl cluster issue` for them, and restart them");
        }

        if (members.Where(member => !member.IsUp).ToArray() is [_, ..] absent)
        {
            return new Concern(ConcernKind.SecretRotation, 0,
                $"The previous CAs have to stay while it is unknown whether the latest secret is on {Labels(absent)}");
        }

        // Members that report no secret, such as Go etcd, may not trust the new CAs yet. Go etcd reloads its certificate but not
        // its CAs, so even a new certificate would not prove that it does.
        if (members.Where(member => member.Secret is null).ToArray() is [_, ..] others)
        {
            return new Concern(ConcernKind.SecretRotation, 0, $"It is unknown which CAs are trusted by {Labels(others)}. Once "
                + "these members and their clients have restarted with new files, run `etcdctl cluster secret retire --force`");
        }

        return new Concern(ConcernKind.SecretRotation, 0, "Nobody has used the previous CAs lately. Once all clients have "
            + "restarted with new credentials, even those that connect rarely, retire these CAs and copy the file to all members",
            "etcdctl cluster secret retire FILE");
    }

    private static string Labels(IEnumerable<MemberObservation> members) =>
        string.Join(", ", members.Select(member => member.Label).Order(StringComparer.Ordinal));
}
