using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Urls;
using Quorate.Protocol.Transport;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Server.Hosting;
using Quorate.Server.Replication;

namespace Quorate.Backup.Restore;

/// <summary>The members of the new cluster that a restore creates.</summary>
/// <param name="MemberId">The id of the member whose data directory this restore writes.</param>
internal sealed record NewCluster(ulong MemberId, IReadOnlyList<ClusterMember> Members)
{
    /// <summary>
    /// Builds the cluster from the values of --name, --initial-advertise-peer-urls, --initial-cluster and
    /// --initial-cluster-token.
    /// </summary>
    /// <exception cref="BackupException">A value is malformed, or contradicts another one.</exception>
    public static NewCluster Parse(string name, string peerUrls, string initialCluster, string token, EtcdLog log)
    {
        string[] advertised = [.. peerUrls.Split(',').Select(EtcdUrl.Normalize).Distinct()];
        if (advertised.Select(EtcdUrl.GetValidationError).FirstOrDefault(error => error is not null) is { } first)
        {
            throw new BackupException(first);
        }

        try
        {
            var cluster = new InitialCluster(InitialCluster.Parse(initialCluster));
            cluster.CheckAdvertisedAsync(name, advertised, new HostNames(log).ResolveAsync, CancellationToken.None)
                .GetAwaiter().GetResult();
            cluster.CheckDuplicates();
            IReadOnlyList<ClusterMember> members = cluster.ToMembers(token);
            return new NewCluster(members.First(member => member.Name == name).Id, members);
        }
        catch (Exception error) when (error is OptionsException or BootstrapException)
        {
            string? remedy = (error as BootstrapException)?.Advice ?? (error as OptionsException)?.Remedy;
            throw new BackupException(remedy is null ? error.Message : $"{error.Message}\n{remedy}");
        }
    }
}
