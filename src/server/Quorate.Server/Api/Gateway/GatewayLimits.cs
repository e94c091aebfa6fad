namespace Quorate.Server.Api.Gateway;

/// <summary>Limits on the size of a request to the JSON gateway.</summary>
/// <param name="MaxReceiveBytes">The maximum size of the request in bytes, once it is converted to protobuf.</param>
/// <param name="MaxTxnOperations">The maximum number of operations on one level of a transaction.</param>
internal readonly record struct GatewayLimits(int MaxReceiveBytes, int MaxTxnOperations)
{
    /// <summary>
    /// The maximum size of a request's JSON text in bytes. It is a multiple of the protobuf limit, because JSON can need several
    /// bytes for each byte of protobuf.
    /// </summary>
    public long MaxJsonBytes => 8L * MaxReceiveBytes;
}
