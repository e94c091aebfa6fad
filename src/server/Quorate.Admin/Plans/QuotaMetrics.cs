using System.Globalization;
using System.Text;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Protocol.Observing;

namespace Quorate.Admin.Plans;

/// <summary>Reads the quota of a member from its metrics, because the status has it only since etcd 3.6.</summary>
internal static class QuotaMetrics
{
    private const string Path = "/metrics";

    /// <summary>Returns the bytes in use and the quota; zeros if the member does not tell them.</summary>
    public static async Task<(long Used, long Quota)> ReadAsync(EtcdClient client, CancellationToken cancellation)
    {
        byte[]? metrics;
        try
        {
            // Only a call through the client reaches a member that serves the console from within its own process.
            metrics = (await client.CallAsync((calls, options) => new Documents.DocumentsClient(calls)
                .DocumentGetAsync(new DocumentGetRequest { Path = Path }, options), isRead: true, cancellation)
                .ConfigureAwait(false)).Body.ToByteArray();
        }
        catch (EtcdException error)
        {
            metrics = error.Code == StatusCode.Unimplemented && client.Connection.Endpoints.GivenOrMovedTo is [var first, ..]
                ? await MemberHttp.TryGetAsync(client.Connection, first, Path, cancellation).ConfigureAwait(false) : null;
        }

        string[] lines = Encoding.UTF8.GetString(metrics ?? []).Split('\n');
        return (ValueOf("etcd_mvcc_db_total_size_in_use_in_bytes "), ValueOf("etcd_server_quota_backend_bytes "));

        long ValueOf(string start) => Array.Find(lines, line => line.StartsWith(start, StringComparison.Ordinal)) is { } found
            && double.TryParse(found.AsSpan(start.Length), CultureInfo.InvariantCulture, out double value) ? (long)value : 0;
    }
}
