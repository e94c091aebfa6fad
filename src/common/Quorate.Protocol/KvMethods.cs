using Grpc.Core;

namespace Quorate.Protocol;

/// <summary>
/// The descriptors of the most frequent methods. A call with a descriptor allocates less than one through a
/// <see cref="KVClient"/>, which wraps every call in an interceptor.
/// </summary>
public static partial class KV
{
    public static Method<RangeRequest, RangeResponse> RangeMethod => __Method_Range;

    public static Method<PutRequest, PutResponse> PutMethod => __Method_Put;

    public static Method<TxnRequest, TxnResponse> TxnMethod => __Method_Txn;
}
