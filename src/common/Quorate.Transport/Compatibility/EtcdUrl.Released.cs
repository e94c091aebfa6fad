using System.ComponentModel;

namespace Quorate.Server.Hosting;

public sealed partial record EtcdUrl
{
    /// <summary>The former name of <see cref="GetValidationError"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static string? Fault(string text) => GetValidationError(text);
}
