using Quorate.Protocol;
using Quorate.Protocol.Membership;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// Publishes the member's name and client URLs through the log. Then the member is ready for clients, unless
/// <c>MemberContext.AwaitsAdmission</c> makes it wait longer.
/// </summary>
internal sealed class MemberPublisher(MemberContext local, Proposer proposer)
{
    private readonly MemberOptions _options = local.Options;
    private readonly MemberLogger _log = local.Log;
    private Task _attempt = Task.CompletedTask;

    /// <summary>Starts an attempt, unless the member is published or an attempt is running. Called on the member loop.</summary>
    public void PublishUnlessReady()
    {
        if (!local.IsReady && !local.Lifetime.IsRemoved && !local.Cluster.Removed.Contains(local.Id) && _attempt.IsCompleted
            && !local.Published.Task.IsCompleted)
        {
            _attempt = PublishAsync();
            local.Supervisor.Observe("publishing", _attempt);
        }
    }

    private async Task PublishAsync()
    {
        try
        {
            if (await local.Versions.NeedsV2RequestsAsync().ConfigureAwait(false))
            {
                ulong id = proposer.NextRequestId();
                byte[] entry = EntryPayload.EncodeV2Attributes(id, local.Id, _options.Name, _options.ClientUrls);
                await proposer.ProposeRaw(id, entry, local.Ending).ConfigureAwait(false);
            }
            else
            {
                var attributes = new Attributes { Name = _options.Name };
                attributes.ClientUrls.AddRange(_options.ClientUrls);
                var request = new ClusterMemberAttrSetRequest { MemberID = local.Id, MemberAttributes = attributes };
                await proposer.ProposeAsync(new InternalRaftRequest { ClusterMemberAttrSet = request }, local.Ending)
                    .ConfigureAwait(false);
            }

            _log.Info("published local member to cluster through raft", _log.Local, ("local-member-attributes", Describe()),
                _log.Cluster, ("publish-timeout", _options.RequestTimeout));
            local.Published.SetResult();
            if (!local.AwaitsAdmission)
            {
                local.SetReady();
            }
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            if (!local.Ending.IsCancellationRequested)
            {
                _log.Warn("failed to publish local member to cluster through raft", _log.Local,
                    ("local-member-attributes", Describe()),
                    ("publish-timeout", _options.RequestTimeout), ("error", error.Message));
            }
        }
    }

    private string Describe() => $"{{Name:{_options.Name} ClientURLs:[{string.Join(' ', _options.ClientUrls)}]}}";
}
