using Google.Protobuf;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Protocol.Tenants;

namespace Quorate.Etcdctl.Access;

/// <summary>Finds what the reviewer of an import should know besides its changes.</summary>
internal static class AccessNotes
{
    private const string EndsJwts = "each change ends them all, and clients must log in again.";

    public static async Task<List<string>> FindAsync(EtcdClient client, AccessReview review, AccessFile file)
    {
        AccessPlan plan = review.Plan;
        List<string> notes = [];
        if (plan.Changes.Count > 0)
        {
            LimitResponse member = await LimitSettings.ReadAsync(client).ConfigureAwait(false) ?? new();
            notes.AddRange(NoteJwts(client, member));
            if (plan.Changes.Any(change => change is AccessChange.Limit { Name.Kind: LimitKind.Bytes, After: not null }))
            {
                notes.AddRange(LimitWarnings.Find(member, review.Target.Limits!));
            }
        }

        notes.AddRange(plan.Changes.Select(NewKeyOf).OfType<ByteString>().Where(key => key.Span is [.., (byte)'*']).Distinct()
            .Select(key => $"Warning: the * in {GoText.Quote(key.Span)} is no wildcard. For all keys that begin alike, give a "
                + "\"prefix\" without it."));
        if (plan.Bridges > 0)
        {
            notes.Add($"Temporary roles that keep users' access meanwhile: {plan.Bridges}.");
        }

        if (plan.Changes.Any(change => change is AccessChange.User { Exists: true }))
        {
            notes.Add("A new user logs in by certificate, or after \"etcdctl user passwd\".");
        }

        if (review.Now.Limits is null && file.State.Limits is { Count: > 0 })
        {
            notes.Add("The file's limits are skipped, because this member has none; they need a member of Quorate.");
        }

        return notes;
    }

    /// <summary>Returns the key or prefix to which a change gives a permission or a limit; null for none.</summary>
    private static ByteString? NewKeyOf(AccessChange change) => change switch
    {
        AccessChange.Permission permission => permission.Before == Rights.None ? permission.Range.Key : null,
        AccessChange.Limit limit => limit is { Before: null, Name.User: null } ? limit.Name.Subject : null,
        AccessChange.User or AccessChange.Role or AccessChange.Membership => null,
    };

    /// <summary>
    /// Go etcd does not say which tokens it issues, but the caller's own token shows it: only a JWT has three parts. That leaves
    /// it unknown for a caller with a certificate. A caller with neither is served only while nobody needs a token.
    /// </summary>
    private static IEnumerable<string> NoteJwts(EtcdClient client, LimitResponse member)
    {
        string? token = client.Connection.Token;
        if (member.IssuesJwts || token?.Count('.') == 2)
        {
            yield return $"The members issue JWTs; {EndsJwts}";
        }
        else if (!member.HasIssuesJwts && token is null && CallerName.Of(client.Options) is not null)
        {
            yield return $"If the members issue JWTs, {EndsJwts}";
        }
    }
}
