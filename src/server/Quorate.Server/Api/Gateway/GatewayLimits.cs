namespace Quorate.Server.Api.Gateway;

/// <summary>Limits on the size of a request to the JSON gateway.</summary>
/// <param name="MaxReceiveBytes">The maximum size of the message in protobuf's format.</param>
/// <param name="MaxTxnOperations">The maximum number of operations on one level of a transaction.</param>
internal readonly record struct GatewayLimits(int MaxReceiveBytes, int MaxTxnOperations)
{
    /// <summary>The maximum size of the JSON, which can need several bytes for one in protobuf.</summary>
    public long MaxJsonBytes => 8L * MaxReceiveBytes;
}
