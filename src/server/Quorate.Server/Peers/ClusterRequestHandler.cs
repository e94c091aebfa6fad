using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Quorate.Mvcc;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using static Quorate.Server.Peers.PeerHttpHelpers;

namespace Quorate.Server.Peers;

/// <summary>
/// Handles the HTTP requests of other members for the member list, the promotion of a learner, the state of a downgrade, and the
/// hash of the keys (spec 04 §4.3, §4.4, §4.7, §4.8).
/// </summary>
internal sealed class ClusterRequestHandler(Member member, IPeerHandler handler, PeerTransport transport,
    SenderClusterCheck senders)
{
    public async Task GetMembersAsync(HttpContext context)
    {
        senders.SetClusterId(context);
        MemberIdStatus? standing = null;
        if (SenderOf(context) is var asker and not 0 && (standing = await FindStatusAsync(asker, context.RequestAborted)) is null)
        {
            await ErrorAsync(context, 503, "this member is stopping, or installing a snapshot");
            return;
        }

        RemoteCluster own = ClusterDescription.Of(member, handler.Lineage, standing);
        IHeaderDictionary headers = context.Response.Headers;
        headers[PeerHeaders.Standing] = own.StatusOfAsker?.ToString();
        headers[MemberStateHeader.Name] = MemberStateHeader.Format(own.Report!);
        headers[PeerHeaders.Diverged] = own.HasDiverged ? "1" : null;
        headers[PeerHeaders.DiskLow] = own.SpareBytes?.ToString(CultureInfo.InvariantCulture);
        headers[PeerHeaders.Quota] = own.Quota?.ToString(CultureInfo.InvariantCulture);
        headers[PeerHeaders.Settings] = own.Settings.Text;
        headers[PeerHeaders.Ancestors] = own.Lineage?.AncestorsText;
        headers[PeerHeaders.AppliedIndex] = own.AppliedIndex?.ToString(CultureInfo.InvariantCulture);
        await WriteJsonAsync(context, MembersJson(own.Members));
    }

    private async Task<MemberIdStatus?> FindStatusAsync(ulong asker, CancellationToken cancellation)
    {
        try
        {
            return await handler.FindStatusAsync(asker, cancellation);
        }
        catch (EtcdException)
        {
            return null;
        }
    }

    private static string MembersJson(IEnumerable<ClusterMember> members)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer, MemberJson.Options))
        {
            writer.WriteStartArray();
            foreach (ClusterMember each in members)
            {
                each.WriteTo(writer);
            }

            writer.WriteEndArray();
        }

        return Encoding.UTF8.GetString(buffer.WrittenSpan) + "\n";
    }

    public async Task PromoteAsync(HttpContext context, string id)
    {
        senders.SetClusterId(context);
        if (!ulong.TryParse(id, NumberStyles.None, CultureInfo.InvariantCulture, out ulong learner))
        {
            await ErrorAsync(context, 404, $"member {id} not found in cluster");
            return;
        }

        try
        {
            ForwardedCaller caller = await ForwardedCallerCheck.AdmitAsync(member, context);
            await member.PromoteMemberAsync(learner, caller, context.RequestAborted);
            await WriteJsonAsync(context, MembersJson(member.Cluster.Sorted));
        }
        catch (EtcdException error)
        {
            if (error.Advice is { } advice)
            {
                context.Response.Headers[PeerHeaders.Refusal] =
                    $"{error.Code} {Uri.EscapeDataString(error.Message)} {Uri.EscapeDataString(advice)}";
            }

            await (error.Kind switch
            {
                EtcdErrorKind.MemberNotFound => ErrorAsync(context, 404, "membership: ID not found"),
                EtcdErrorKind.MemberNotLearner => ErrorAsync(context, 412, "membership: can only promote a learner member"),
                EtcdErrorKind.LearnerNotReady => ErrorAsync(context, 412, error.Message),

                // With 500, a follower would take this passing failure for a refusal of its caller.
                _ when error.IsTransient && error.Advice is null => ErrorAsync(context, 408, error.Message),
                _ => InternalErrorAsync(context),
            });
        }
    }

    /// <summary>Ignores a notice for a member that had this address before, or from another cluster with the same ids.</summary>
    public Task ReceiveRemovalNoticeAsync(HttpContext context)
    {
        IHeaderDictionary headers = context.Request.Headers;
        return headers[PeerHeaders.RaftTo] == $"{member.Id:x}" && headers[PeerHeaders.ClusterId] == $"{member.ClusterId:x}"
            && !Lineage.Differ(Lineage.Parse(headers[PeerHeaders.Lineage]), handler.Lineage)
            ? handler.ReceiveRemovalNoticeAsync(isWithdrawn: context.Request.Method == "DELETE")
            : ErrorAsync(context, 412, "the notice is for another member");
    }

    public async Task DowngradeEnabledAsync(HttpContext context)
    {
        senders.SetClusterId(context);
        try
        {
            await member.ReadBarrierAsync(context.RequestAborted);
            context.Response.ContentType = "text/plain";
            await context.Response.WriteAsync(member.Cluster.DowngradeTarget is null ? "false" : "true", context.RequestAborted);
        }
        catch (EtcdException error)
        {
            await ErrorAsync(context, 500, $"failed linearized read: {error.Message}");
        }
    }

    public async Task HashAsync(HttpContext context)
    {
        string? cluster = context.Request.Headers[PeerHeaders.ClusterId].FirstOrDefault();
        if ((!string.IsNullOrEmpty(cluster) && cluster != transport.Identity.ClusterId.ToString("x"))
            || Lineage.Differ(Lineage.Parse(context.Request.Headers[PeerHeaders.Lineage]), handler.Lineage))
        {
            await ErrorAsync(context, 412, "cluster ID mismatch");
            return;
        }

        long revision;
        try
        {
            using JsonDocument document = JsonDocument.Parse(await ReadBodyAsync(context, MaxSmallBody));
            revision = document.RootElement.TryGetProperty("revision", out JsonElement value) ? value.GetInt64() : 0;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException or FormatException)
        {
            await ErrorAsync(context, 400, "error unmarshalling request");
            return;
        }

        try
        {
            KeyHash hash = await member.Keyspace.HashKvAsync(revision, transport.Time, context.RequestAborted);
            senders.SetClusterId(context);
            await WriteJsonAsync(context, MemberJson.Object(writer =>
            {
                writer.WriteStartObject("header");
                writer.WriteNumber("revision", hash.Revision);
                writer.WriteEndObject();
                if (hash.Hash != 0)
                {
                    writer.WriteNumber("hash", hash.Hash);
                }

                if (hash.CompactRevision != 0)
                {
                    writer.WriteNumber("compact_revision", hash.CompactRevision);
                }

                if (member.Options.CompatVersion >= new Version(3, 6))
                {
                    writer.WriteNumber("hash_revision", hash.HashRevision);
                }
            }));
        }
        catch (EtcdException error)
        {
            await ErrorAsync(context, 400, error.Message["etcdserver: ".Length..]);
        }
    }
}
