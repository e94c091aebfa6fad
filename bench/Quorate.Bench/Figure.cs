namespace Quorate.Bench;

/// <summary>One number of a row.</summary>
/// <param name="Name">With its unit.</param>
public sealed record Figure(string Name, double Value)
{
    /// <summary>Returns the median of the figures of each name.</summary>
    public static Figure[] Medians(IEnumerable<Figure> figures) =>
        [.. figures.GroupBy(figure => figure.Name)
            .Select(same => same.OrderBy(figure => figure.Value).ElementAt(same.Count() / 2))];
}
