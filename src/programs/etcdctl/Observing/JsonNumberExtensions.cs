using System.Globalization;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Observing;

internal static class JsonNumberExtensions
{
    /// <summary>Writes a number even if it is zero.</summary>
    public static void Always(this JsonWriter json, string name, double value) =>
        json.Name(name).Raw(value.ToString("0.###", CultureInfo.InvariantCulture));
}
