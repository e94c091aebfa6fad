using System.Globalization;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Observing;

internal static class JsonNumberExtensions
{
    /// <summary>
    /// Writes a field with a number of at most three decimals. Unlike <c>JsonWriter.Number</c>, it also writes a zero.
    /// </summary>
    public static void Always(this JsonWriter json, string name, double value) =>
        json.Name(name).Raw(value.ToString("0.###", CultureInfo.InvariantCulture));
}
