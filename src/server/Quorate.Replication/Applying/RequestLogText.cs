using System.Globalization;
using System.Text;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Replication.Applying;

/// <summary>Formats requests for log lines (spec 06 §12.6), without values, passwords and tokens.</summary>
internal static class RequestLogText
{
    public static string Of(InternalRaftRequest request)
    {
        string header = ProtobufLogText.Of(request.Header);
        string? own = request switch
        {
            { Put: { } put } => $"put:<{ProtobufLogText.Of(put)}>",
            { Txn: { } txn } => $"txn:<{Of(txn)}>",
            { LeaseGrant: { } grant } => string.Create(CultureInfo.InvariantCulture,
                $"lease_grant:<ttl:{grant.TTL}-second id:{grant.ID:x16}>"),
            { LeaseRevoke: { } revoke } => string.Create(CultureInfo.InvariantCulture, $"lease_revoke:<id:{revoke.ID:x16}>"),
            { AuthUserAdd: { } user } => $"auth_user_add:<name:{user.Name}>",
            { AuthUserChangePassword: { } user } => $"auth_user_change_password:<name:{user.Name}>",
            { Authenticate: { } user } => $"authenticate:<name:{user.Name}>",
            _ => null,
        };
        return own is not null ? $"header:<{header}> {own}"
            : $"header:{{{header}}} {ProtobufLogText.Of(new InternalRaftRequest(request) { Header = null })}";
    }

    /// <summary>Formats a request of the KV service.</summary>
    public static string OfCall(IMessage? request) => request is TxnRequest txn ? Of(txn) : ProtobufLogText.Of(request);

    public static string Of(TxnRequest txn) =>
        $"compare:<{Join(txn.Compare.Select(ProtobufLogText.Of))}> success:<{Join(txn.Success.Select(Of))}> "
        + $"failure:<{Join(txn.Failure.Select(Of))}>";

    /// <summary>Removes the prefix <c>etcdserver:</c> from errors of the key-value store, as etcd's logs do.</summary>
    public static string WithoutPrefix(string message) =>
        message.StartsWith("etcdserver: mvcc: ", StringComparison.Ordinal) ? message["etcdserver: ".Length..] : message;

    /// <summary>
    /// Joins the parts with spaces, and leaves out the end of a long list. Every member logs a slow request, and formatting all
    /// of a large one would take many times its size in memory.
    /// </summary>
    private static string Join(IEnumerable<string> parts)
    {
        var text = new StringBuilder();
        foreach (string part in parts)
        {
            if (text.Length >= ProtobufLogText.MaxLength)
            {
                return $"{text} ...";
            }

            text.Append(text.Length > 0 ? " " : "").Append(part);
        }

        return text.ToString();
    }

    private static string Of(RequestOp operation) => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestPut => $"request_put:<{ProtobufLogText.Of(operation.RequestPut)}>",
        RequestOp.RequestOneofCase.RequestTxn => $"request_txn:<{Of(operation.RequestTxn)}>",
        _ => ProtobufLogText.Of(operation),
    };
}
