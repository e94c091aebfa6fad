using System.ComponentModel;

namespace Quorate.Server.Api;

public sealed partial class EtcdApi
{
    /// <summary>Creates the JSON gateway before a request has to wait for it.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public void Complete() => _ = Gateway;
}
