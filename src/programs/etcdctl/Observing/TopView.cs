using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Observing;

/// <summary>The rows of "top" for one value of --by.</summary>
/// <param name="Notes">Sentences that say what the rows do not cover, such as members that have not responded.</param>
internal sealed record TopView(string Summary, string[] Titles, TopView.Row[] Rows, string[] Notes)
{
    /// <summary>Lines that point out notable results of the other views, such as the hottest key.</summary>
    public string[] Highlights { get; init; } = [];

    /// <param name="WriteFields">Writes the fields of the row's JSON object.</param>
    internal sealed record Row(string[] Cells, Action<JsonWriter> WriteFields);
}
