using Grpc.Core;

namespace Quorate.Protocol;

public static partial class Auth
{
    /// <summary>The method under which a member records a login that is no gRPC call.</summary>
    internal static Method<AuthenticateRequest, AuthenticateResponse> AuthenticateMethod => __Method_Authenticate;
}
